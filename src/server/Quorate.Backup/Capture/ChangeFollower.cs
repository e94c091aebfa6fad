using Grpc.Core;
using Quorate.Backup.Archive;
using Quorate.Client;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Capture;

/// <summary>
/// Watches one member, and appends the changes that it reports to a series, until something fails or the backup is cancelled.
/// </summary>
internal sealed class ChangeFollower(BackupRunContext run, SourceMember source, OpenSeries series, SegmentWriter writer,
    DatabaseScanJobRunner jobs, LagTracker backlog)
{
    /// <summary>
    /// If nothing changes, an empty segment is still saved after about this many save intervals, or after <c>LongestQuiet</c>
    /// milliseconds if that is sooner. It records that the backup was complete up to that time.
    /// </summary>
    private const int QuietIntervals = 6;

    private const long LongestQuiet = 60_000;

    /// <summary>The time limit for the final requests to the cluster when the backup is stopped.</summary>
    private static readonly TimeSpan s_shutdownTimeout = TimeSpan.FromSeconds(3);

    private readonly MetadataRecorder _metadata = new(source, writer, run.Clock);
    private long _visitedAt;
    private long _savedAt;
    private long _savedComplete = writer.Position.CompleteUntil;

    /// <param name="watch">A watch of all keys that starts at a revision which the series already has.</param>
    /// <exception cref="SeriesLostException">The series cannot be continued.</exception>
    /// <exception cref="EtcdException">
    /// The member cannot be reached, refuses a request or withholds changes, or the cluster seems to be another one.
    /// </exception>
    /// <exception cref="IOException">A temporary file cannot be written.</exception>
    public async Task RunAsync(WatchReader watch, CancellationToken cancellation)
    {
        try
        {
            await FollowAsync(watch, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is not (IOException or UnauthorizedAccessException or BackupException))
        {
            // Before giving up on this member, save all complete revisions that were received, because the cluster may be gone
            // for good. The changes of an incomplete last revision are dropped.
            writer.DropPartialRevision();
            if (cancellation.IsCancellationRequested)
            {
                using var limit = new CancellationTokenSource(s_shutdownTimeout);
                await AskAsync(recordsAll: false, limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            if (!writer.IsEmpty || backlog.Complete.Wall != _savedComplete)
            {
                Save();
            }

            throw;
        }
    }

    private async Task FollowAsync(WatchReader watch, CancellationToken cancellation)
    {
        Task<WatchResponse> next = watch.ReadAsync();
        Task tick = Task.CompletedTask;
        while (true)
        {
            // While IsWhole is false, a revision has arrived only in part. Wait only for its remaining fragments then, because a
            // timer or a finished job could close the segment, which must never end inside a revision.
            Task[] awaited = writer.IsWhole ? [next, tick, jobs.Awaited ?? tick] : [next];
            await Task.WhenAny(awaited).ConfigureAwait(false);
            cancellation.ThrowIfCancellationRequested();
            if (writer.IsWhole && writer.WasClockSet(run.Clock.Now))
            {
                run.Report.Warn("the clock of this host was set, or the host was suspended");
                Save();
            }

            if (next.IsCompleted)
            {
                Receive(await next.ConfigureAwait(false));
                next = watch.ReadAsync();
            }

            if (writer.IsWhole)
            {
                bool isTick = tick.IsCompleted;
                tick = isTick ? Task.Delay(run.Options.Tick, run.Options.Time, cancellation) : tick;
                await WorkAsync(isTick, cancellation).ConfigureAwait(false);
            }
        }
    }

    private static EtcdException Lost(string reason) => new(StatusCode.Unavailable, reason);

    private void Receive(WatchResponse response)
    {
        if (response.Canceled)
        {
            throw response.CompactRevision != 0 || EtcdErrors.KindOf(response.CancelReason) == EtcdErrorKind.Compacted
                ? new SeriesLostException($"the cluster has compacted what comes after revision {writer.Revision}")
                : new EtcdException(StatusCode.Cancelled, response.CancelReason);
        }

        Event[] news = [.. response.Events.SkipWhile(change => change.Kv.ModRevision <= writer.Revision)];
        if (news.Length > 0)
        {
            BackupTime now = run.Clock.Now;
            writer.Add(news, !response.Fragment, now, backlog.NotBefore(news[0].Kv.ModRevision, now));
            backlog.Receive(writer.Revision);
            run.Silence.Receive(writer.Revision);
            _metadata.Note(news);
        }
    }

    /// <summary>
    /// Does the work that must not happen in the middle of a revision. It records new leases, takes the result of a finished
    /// snapshot or hash job, saves the segment when that is due, and starts due jobs. It then waits for room in the queue of
    /// unsaved segments.
    /// </summary>
    private async Task WorkAsync(bool isTick, CancellationToken cancellation)
    {
        await _metadata.RecordLeasesAsync(cancellation).ConfigureAwait(false);
        long now = run.Clock.Now.Steady, interval = (long)(run.Options.SaveInterval - (run.Options.Tick / 2)).TotalMilliseconds;
        if (jobs.HasResult)
        {
            // Check the cluster again first. The job's result may be used only if the cluster is still the one that the series
            // follows.
            await CheckAsync(cancellation).ConfigureAwait(false);
            if (jobs.TakeResult())
            {
                await AskAsync(recordsAll: true, cancellation).ConfigureAwait(false);
                Save();
                jobs.StartSavingBase();
            }
        }
        else if (writer.IsFull || (isTick && now - _visitedAt >= interval))
        {
            _visitedAt = now;
            await AskAsync(recordsAll: false, cancellation).ConfigureAwait(false);
            if (!writer.IsEmpty || now - _savedAt >= Math.Min(QuietIntervals * interval, LongestQuiet))
            {
                Save();
            }
        }
        else if (isTick)
        {
            await CheckAsync(cancellation).ConfigureAwait(false);
        }

        jobs.StartIfDue(_metadata.AuthAndMembers);
        run.Retention.StartIfDue();
        run.Report.ShowRevision(writer.Revision, series.Saved);
        await run.Queue.WaitForSpaceAsync(cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Asks the cluster for everything that a watch does not report: its current revision, the time to live of new leases, and
    /// its users, roles and members.
    /// </summary>
    private async Task AskAsync(bool recordsAll, CancellationToken cancellation)
    {
        await CheckAsync(cancellation).ConfigureAwait(false);
        await _metadata.RecordLeasesAsync(cancellation).ConfigureAwait(false);
        await _metadata.RecordAuthAndMembersAsync(recordsAll, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Asks the cluster for its current revision. Throws if it seems to be another cluster, because its id differs or its
    /// revision or term has gone back. Also throws if the cluster is ahead, but the watch has delivered nothing for too long.
    /// </summary>
    private async Task CheckAsync(CancellationToken cancellation)
    {
        BackupTime asked = run.Clock.Now;
        ResponseHeader head = await source.ReadHeadAsync(cancellation).ConfigureAwait(false);
        if (head.ClusterId != writer.Head.ClusterId || head.Revision < writer.Revision || head.RaftTerm < writer.Position.Term)
        {
            throw Lost($"the cluster seems to be another one, at revision {head.Revision}");
        }

        writer.Position.Term = head.RaftTerm;
        if (writer.Position.Lineage == 0)
        {
            // A cluster that comes from Go etcd gets its lineage while it runs.
            writer.Position.Lineage = await source.ReadLineageAsync(cancellation).ConfigureAwait(false);
        }

        backlog.Check(asked, head.Revision, writer.Revision);
        if (run.Silence.TryExpire(backlog.FruitlessChecks * run.Options.Tick))
        {
            throw Lost($"the member reports no changes after revision {writer.Revision}, and the cluster is at {head.Revision}");
        }
    }

    private void Save()
    {
        _metadata.EndSegment();
        writer.Position.CompleteUntil = backlog.Complete.Wall;
        writer.Position.Base = series.NewestBase?.File.Name ?? writer.Position.Base;
        BackupTime now = run.Clock.Now;
        run.Queue.Add(series, writer.Close(now));
        (_savedAt, _savedComplete) = (now.Steady, backlog.Complete.Wall);
    }
}
