using Grpc.Core;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Stores;
using Quorate.Client;
using Quorate.CommandLine;

namespace Quorate.Backup.Capture;

/// <summary>
/// Runs the jobs that make a member read its whole database, one at a time: base snapshots, copies of users and roles, and
/// hashes. Changes continue to be received meanwhile, because the cluster might compact them before a job ends. A job is
/// cancelled when the watch ends, because the cluster may have been replaced after that.
/// </summary>
/// <param name="followed">
/// The endpoint of the followed member. A job uses that member, and moves on to the next one after each failure.
/// </param>
/// <param name="first">The revision that the cluster had when the backup connected. No earlier one is hashed.</param>
internal sealed class DatabaseScanJobRunner(BackupRunContext run, string followed, OpenSeries series, SegmentWriter writer,
    long first) : IAsyncDisposable
{
    private const long HashInterval = 3_600_000;

    /// <summary>
    /// After a copy of the users and roles, or a hash, the next job of that kind is held back for this many times as long as the
    /// job took, which limits the load on the cluster. This pause is at most an hour.
    /// </summary>
    private const int PauseFactor = 20;

    /// <summary>
    /// If the newest base snapshot's time is more than this many milliseconds in the future, the host's clock was set back, and a
    /// new snapshot is due.
    /// </summary>
    private const long Future = 60_000;

    private static readonly TimeSpan s_longestCall = TimeSpan.FromMinutes(30);

    private readonly CancellationTokenSource _ended = new();
    private Task<Result>? _job;
    private long _hashDue;
    private long _hashed;

    private bool HasBase => series.NewestBase is not null;

    /// <summary>
    /// The task of the current job, on which <c>ChangeFollower</c> waits so that it wakes when the job ends. It is null if there
    /// is no job. It is also null while a downloaded base snapshot is ahead of the changes received so far, because that result
    /// cannot be taken yet.
    /// </summary>
    public Task? Awaited => _job is { IsCompleted: false } || HasResult ? _job : null;

    /// <summary>
    /// Whether a job has ended and its result can be taken. For a new base snapshot, all changes up to the snapshot's revision
    /// must have been received too.
    /// </summary>
    public bool HasResult => _job is { IsCompleted: true }
        && (_job.GetAwaiter().GetResult().NewBase?.Content.Revision ?? 0) <= writer.Revision;

    /// <summary>
    /// Starts the first of these jobs that is due: a base snapshot, a copy of users and roles, or a hash. It does nothing while
    /// another job runs, or that job's result has not been taken.
    /// </summary>
    /// <param name="authAndMembers">The last reading of users, roles and members; null if there is none yet.</param>
    public void StartIfDue(AuthAndMembers? authAndMembers)
    {
        BackupTime now = run.Clock.Now;
        if (_job is not null)
        {
            return;
        }

        if (IsBaseDue(now) && run.Bases.Allows(now.Steady))
        {
            Start(run.Bases, (source, _) => DownloadAsync(source, authAndMembers, isBase: true));
        }
        else if (HasBase && authAndMembers is not null && run.Accounts.Allows(now.Steady)
            && AuthAndMembersText.AccountsDigest(authAndMembers) != writer.Position.AccountsDigest)
        {
            Start(run.Accounts, (source, _) => DownloadAsync(source, authAndMembers, isBase: false));
        }
        else if (HasBase && now.Steady >= _hashDue && writer.Revision >= first && writer.Revision != _hashed
            && run.Hashes.Allows(now.Steady))
        {
            _hashed = writer.Revision;
            Start(run.Hashes, ReadHashAsync);
        }
    }

    /// <summary>
    /// Takes the result of the finished job, and adds its hash or its copy of users and roles to the open segment. Returns true
    /// if the job has downloaded a base snapshot. The caller must then save the segment, and call <see cref="StartSavingBase"/>.
    /// </summary>
    public bool TakeResult()
    {
        Result result = _job!.GetAwaiter().GetResult();
        Position position = writer.Position;
        BackupTime now = run.Clock.Now;
        if (result.Hash is { } hash)
        {
            writer.Add(new Record { Hash = hash }, now);
            _hashDue = now.Steady + HashInterval;
        }

        if (result.Snapshot is { AccountRows: { } rows, AuthAndMembers: var description }
            && AuthAndMembersText.AccountsDigest(description) is var digest && digest != position.AccountsDigest)
        {
            writer.Add(new Record { Accounts = new Accounts { Description = description } }, now, rows.Stream);
            position.AccountsDigest = digest;
            if (result.NewBase is null)
            {
                run.Report.Info("copied users and roles");
            }
        }

        if (result.NewBase is { } snapshot)
        {
            ClusterFingerprint.Fill(position.Sample, snapshot.Content.Sample);
            _hashDue = 0;
            return true;
        }

        result.Snapshot?.Dispose();
        _job = null;
        return false;
    }

    /// <summary>
    /// Starts a job that writes the downloaded base snapshot into the store. It first waits until the queued segments are
    /// durable, so that the store never has a snapshot without the changes up to its revision.
    /// </summary>
    public void StartSavingBase()
    {
        SnapshotDownload snapshot = _job!.GetAwaiter().GetResult().NewBase!;
        var file = new BaseSnapshotName(snapshot.Content.Revision, series.Number);
        Task changes = run.Queue.Drained;
        Run(run.Bases, run.Store.Location, () => SaveBaseAsync(snapshot, file, changes));
    }

    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync().ConfigureAwait(false);
        await ((Task?)_job ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        (_job is { IsCompletedSuccessfully: true } ? await _job.ConfigureAwait(false) : null)?.Snapshot?.Dispose();
        _ended.Dispose();
    }

    /// <summary>
    /// Whether a new base snapshot is needed, because the last one is missing, damaged, too old, or dated in the future. Its age
    /// is the larger of those by the two clocks, because the steady clock misses the time between two runs, and the host's clock
    /// may have been set back.
    /// </summary>
    private bool IsBaseDue(BackupTime now) => series.NewestBase is not { Begun: { } last } newest
        || run.Retention.HasFoundDamaged(series.Name, newest.File) || last.Wall - now.Wall > Future
        || Math.Max(now.Wall - last.Wall, now.Steady - last.Steady) >= run.Options.BaseInterval.TotalMilliseconds;

    private void Start(JobBackoff pace, Func<SourceMember, long, Task<Result>> job)
    {
        string[] endpoints = [followed, .. run.Sources.Endpoints.Except([followed])];
        EtcdClientOptions options = run.Sources.OptionsFor(endpoints[pace.Failures % endpoints.Length]);
        (long revision, Sample sample) = (writer.Revision, writer.Position.Sample.Clone());
        Run(pace, options.Endpoints[0], async () =>
        {
            await using var source = new SourceMember(options);
            await using var patient = new SourceMember(options with { CallTimeout = s_longestCall });

            // The job may use another member than the followed one. ReadHeadAsync is linearizable, so afterwards this member has
            // applied all changes that the backup has. HasAsync then checks that it has the same sampled keys.
            return (await source.ReadHeadAsync(_ended.Token).ConfigureAwait(false)).ClusterId == series.Head.ClusterId
                && await source.HasAsync(sample, revision, _ended.Token).ConfigureAwait(false)
                ? await job(pace == run.Hashes ? patient : source, revision).ConfigureAwait(false)
                : throw new IOException("this member's keys differ from those of the followed member");
        });
    }

    private void Run(JobBackoff pace, string place, Func<Task<Result>> job) => _job = Task.Run(async () =>
    {
        long start = run.Clock.Now.Steady;
        try
        {
            Result result = await job().ConfigureAwait(false);
            if (result.NewBase is null)
            {
                long now = run.Clock.Now.Steady;
                pace.Succeed(pace == run.Bases ? now : now + Math.Min(PauseFactor * (now - start), HashInterval));
            }

            return result;
        }
        catch (Exception error) when (!_ended.IsCancellationRequested
            && error is RpcException or EtcdException or IOException or UnauthorizedAccessException)
        {
            _hashed = 0;
            run.Report.Failures.With(pace.Metric).Add();
            run.Report.Warn($"failed to {pace.Task}; trying again", ("at", place), ("in", pace.Fail(run.Clock.Now.Steady)),
                ("error", (error as RpcException)?.Status.Detail ?? error.Message));
            return new Result();
        }
        finally
        {
            run.Report.ShowSnapshot("", 0, 0);
        }
    });

    private async Task<Result> DownloadAsync(SourceMember source, AuthAndMembers? known, bool isBase)
    {
        run.Report.Info(isBase ? "taking a base snapshot" : "taking a snapshot to copy the changed users and roles",
            ("endpoint", source.Endpoint));
        SnapshotDownload snapshot = await SnapshotDownload.RunAsync(source, run.Store, run.Clock, known,
            run.Report.ShowSnapshot, _ended.Token).ConfigureAwait(false);
        long start = series.Start, revision = snapshot.Content.Revision;
        using SnapshotDownload? needless = revision >= start ? null : snapshot;
        return revision < start
            ? throw new IOException($"the snapshot has revision {revision}, and the changes begin after {start}")
            : new Result { Snapshot = snapshot, IsBase = isBase };
    }

    private async Task<Result> ReadHashAsync(SourceMember source, long revision)
    {
        try
        {
            return new Result { Hash = await source.ReadHashAsync(revision, _ended.Token).ConfigureAwait(false) };
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.Compacted)
        {
            // The revision was compacted meanwhile, or it is that of the last compaction, for which etcd 3.4 has no hash. This is
            // no failure: a later revision is hashed instead.
            return new Result();
        }
    }

    private async Task<Result> SaveBaseAsync(SnapshotDownload snapshot, BaseSnapshotName file, Task changes)
    {
        using SnapshotDownload owned = snapshot;
        await changes.WaitAsync(_ended.Token).ConfigureAwait(false);
        long saved = run.Clock.Now.Steady;
        using AtomicFileWriter target = run.Store.Create($"{series.Name}/{file.Name}");
        snapshot.CopyTo(target, run.Report.ShowSnapshot, _ended.Token);
        long size = snapshot.File.Stream.Length;
        var info = new BaseSnapshot
        {
            Revision = file.Revision,
            AuthAndMembers = snapshot.AuthAndMembers,
            Size = size,
            Saved = saved,
        };
        RecordFile.Write(run.Store, $"{series.Name}/{file.InfoName}", snapshot.Begun,
            new FileHead(writer.Head) { After = file.Revision }, new Record { Base = info });
        target.Complete();
        series.NoteSaved(file, snapshot.Begun);
        run.Report.Info("saved base snapshot", ("revision", file.Revision), ("size", GoText.Size(size)),
            ("path", run.Store.PathOf($"{series.Name}/{file.Name}")));
        return new Result();
    }

    /// <summary>
    /// The result of a job. All its properties are unset after a failure, after a hash of a compacted revision was requested, and
    /// after the job that saves a base snapshot.
    /// </summary>
    private sealed record Result
    {
        public ClusterHash? Hash { get; init; }

        public SnapshotDownload? Snapshot { get; init; }

        public bool IsBase { get; init; }

        public SnapshotDownload? NewBase => IsBase ? Snapshot : null;
    }
}
