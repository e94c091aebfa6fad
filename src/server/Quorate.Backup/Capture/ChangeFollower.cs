using Grpc.Core;
using Quorate.Backup.Archive;
using Quorate.Client;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Capture;

/// <summary>Follows one member, and appends what it tells to a series, until something fails or it is cancelled.</summary>
internal sealed class ChangeFollower(RunContext run, SourceMember source, OpenSeries series, SegmentWriter writer,
    LongJobs jobs, Backlog backlog)
{
    /// <summary>A quiet cluster gets a segment after so many intervals, which says that it has been followed.</summary>
    private const int QuietIntervals = 6;

    private const long LongestQuiet = 60_000;

    /// <summary>A member that withholds changes for so long is left.</summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    /// <summary>How long the last questions to the cluster may delay the end of the backup.</summary>
    private static readonly TimeSpan s_farewell = TimeSpan.FromSeconds(3);

    private readonly MetadataRecorder _metadata = new(source, writer, run.Clock);
    private long _visitedAt;
    private long _savedAt;
    private long _savedComplete = writer.Position.CompleteUntil;

    /// <param name="watch">Of all keys, from a revision that the series has.</param>
    /// <exception cref="SeriesLostException">The series cannot be continued.</exception>
    /// <exception cref="EtcdException">The member was lost, or refuses.</exception>
    /// <exception cref="IOException">A temporary file cannot be written.</exception>
    public async Task RunAsync(WatchReader watch, CancellationToken cancellation)
    {
        try
        {
            await FollowAsync(watch, cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is not (IOException or UnauthorizedAccessException or BackupException))
        {
            // What has come is saved, since the cluster may be gone for good.
            writer.DropPartialRevision();
            if (cancellation.IsCancellationRequested)
            {
                using var limit = new CancellationTokenSource(s_farewell);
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
            // In the middle of a revision nothing is done but to receive its rest.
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
            Stamp now = run.Clock.Now;
            writer.Add(news, !response.Fragment, now, backlog.NotBefore(news[0].Kv.ModRevision, now));
            backlog.Receive(writer.Revision);
            _metadata.Note(news);
        }
    }

    /// <summary>Does what is due between two revisions.</summary>
    private async Task WorkAsync(bool isTick, CancellationToken cancellation)
    {
        await _metadata.RecordLeasesAsync(cancellation).ConfigureAwait(false);
        long now = run.Clock.Now.Steady, interval = (long)(run.Options.SaveInterval - (run.Options.Tick / 2)).TotalMilliseconds;
        if (jobs.HasResult)
        {
            // The result counts only if the cluster is still the same.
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

        jobs.StartIfDue(_metadata.Administration);
        run.Retention.StartIfDue();
        run.Report.ShowRevision(writer.Revision, series.Saved);
        await run.Queue.WaitForSpaceAsync(cancellation).ConfigureAwait(false);
    }

    /// <summary>Asks for all that a watch does not tell.</summary>
    private async Task AskAsync(bool recordsAll, CancellationToken cancellation)
    {
        await CheckAsync(cancellation).ConfigureAwait(false);
        await _metadata.RecordLeasesAsync(cancellation).ConfigureAwait(false);
        await _metadata.RecordAdministrationAsync(recordsAll, cancellation).ConfigureAwait(false);
    }

    /// <summary>Asks how far the cluster is.</summary>
    private async Task CheckAsync(CancellationToken cancellation)
    {
        Stamp asked = run.Clock.Now;
        ResponseHeader head = await source.ReadHeadAsync(cancellation).ConfigureAwait(false);
        if (head.ClusterId != writer.Head.ClusterId || head.Revision < writer.Revision || head.RaftTerm < writer.Position.Term)
        {
            throw Lost($"the cluster seems to be another one, at revision {head.Revision}");
        }

        writer.Position.Term = head.RaftTerm;
        backlog.Check(asked, head.Revision, writer.Revision);
        if (backlog.FruitlessChecks * run.Options.Tick > s_patience)
        {
            throw Lost($"the member reports no changes after revision {writer.Revision}, and the cluster is at {head.Revision}");
        }
    }

    private void Save()
    {
        _metadata.EndSegment();
        writer.Position.CompleteUntil = backlog.Complete.Wall;
        writer.Position.Base = series.NewestBase?.File.Name ?? writer.Position.Base;
        Stamp now = run.Clock.Now;
        run.Queue.Add(series, writer.Close(now));
        (_savedAt, _savedComplete) = (now.Steady, backlog.Complete.Wall);
    }
}
