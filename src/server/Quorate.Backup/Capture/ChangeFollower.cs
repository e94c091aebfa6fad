using Grpc.Core;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.CommandLine;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Capture;

/// <summary>Follows one member, and appends what it tells to a history, until something fails or it is cancelled.</summary>
/// <param name="end">How far the history goes.</param>
/// <param name="head">Where the cluster was when the member was connected.</param>
internal sealed class ChangeFollower(SourceMember source, SegmentWriter writer, HistoryEnd end, ResponseHeader head,
    BaseSnapshotTaker bases, MetadataRecorder metadata, RunOptions options, RunReport report)
{
    /// <summary>A segment does not grow larger than this, but for the rest of a revision.</summary>
    private const long LargestSegment = 64 << 20;

    /// <summary>How often it is noted that a quiet cluster has been followed.</summary>
    private static readonly TimeSpan s_quietInterval = TimeSpan.FromMinutes(1);

    /// <summary>A member that withholds changes for so long is left.</summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan s_redraw = TimeSpan.FromSeconds(1);

    private readonly RevisionFingerprint _received = new();
    private bool _isSameHistory = end.Last.Revision == 0;
    private long? _behindSince;
    private long _savedAt = Environment.TickCount64;
    private long _quietSince = long.MinValue / 2;
    private long _reportedChanges;
    private long _reportedRevision = end.Revision;

    /// <exception cref="HistoryLostException">The history cannot be continued.</exception>
    /// <exception cref="EtcdException">The member was lost, or refuses.</exception>
    /// <exception cref="RpcException">The same.</exception>
    /// <exception cref="IOException">The disk is full or fails.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        try
        {
            await FollowAsync(cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is not IOException)
        {
            // What has come is not asked for again.
            writer.DropPartialRevision();
            Save();
            throw;
        }
    }

    private async Task FollowAsync(CancellationToken cancellation)
    {
        // From the last revision that is here, not from the one behind it: so it shows whether this is still the same history,
        // and a compaction just there can take no deletion away (spec 02 §1).
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch =
            await source.WatchAsync(Math.Max(end.Revision, 1), cancellation).ConfigureAwait(false);
        Task<bool> next = watch.ResponseStream.MoveNext(cancellation);
        while (true)
        {
            if (!next.IsCompleted)
            {
                await WaitAsync(next, cancellation).ConfigureAwait(false);
            }

            if (next.IsCompleted)
            {
                if (!await next.ConfigureAwait(false))
                {
                    throw new EtcdException(StatusCode.Unavailable, "the member ended the watch");
                }

                Handle(watch.ResponseStream.Current);
                next = watch.ResponseStream.MoveNext(cancellation);
            }

            bases.StartIfDue();
            bool hasBase = bases.Downloaded is { } info && writer.Revision >= info.Base.Revision;
            if (writer.IsWhole && (hasBase || writer.Length >= LargestSegment || TimeToSave <= TimeSpan.Zero))
            {
                await SaveAsync(cancellation).ConfigureAwait(false);
                if (hasBase)
                {
                    bases.Publish(BackupHistory.Load(bases.Directory)!);
                    Retention.Apply(options.Keep, Path.GetDirectoryName(bases.Directory)!, report);
                }
            }
        }
    }

    private TimeSpan TimeToSave => options.SaveInterval - TimeSpan.FromMilliseconds(Environment.TickCount64 - _savedAt);

    private async Task WaitAsync(Task next, CancellationToken cancellation)
    {
        report.ShowRevision(writer.Revision, writer.Saved);
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        TimeSpan left = writer.IsWhole && TimeToSave < s_redraw ? TimeToSave : s_redraw;
        await Task.WhenAny(next, Task.Delay(left > TimeSpan.Zero ? left : TimeSpan.Zero, waiting.Token)).ConfigureAwait(false);
        await waiting.CancelAsync().ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
    }

    private void Handle(WatchResponse response)
    {
        if (response.Canceled)
        {
            throw response.CompactRevision != 0 || EtcdErrors.KindOf(response.CancelReason) == EtcdErrorKind.Compacted
                ? new HistoryLostException($"the cluster has compacted what comes after revision {writer.Revision}")
                : new EtcdException(StatusCode.Cancelled, response.CancelReason);
        }

        Event[] news = [.. response.Events.SkipWhile(change => change.Kv.ModRevision <= writer.Revision)];
        foreach (Event known in response.Events.Take(_isSameHistory ? 0 : response.Events.Count - news.Length))
        {
            _received.Add(known);
        }

        if (!_isSameHistory && (news.Length > 0 || (response.Events.Count > 0 && !response.Fragment)))
        {
            _isSameHistory = end.Last.Matches(_received);
            if (!_isSameHistory)
            {
                throw new HistoryLostException(
                    $"revision {end.Revision} is another one than it was: the cluster was restored from an older state");
            }
        }

        if (news.Length == 0)
        {
            return;
        }

        _behindSince = null;
        metadata.Note(news);
        writer.Add(news, !response.Fragment, DateTimeOffset.UtcNow, news[^1].Kv.ModRevision <= head.Revision ? end.Time : null);
    }

    /// <summary>Saves what has come, with how far the cluster is and what a watch does not tell.</summary>
    private async Task SaveAsync(CancellationToken cancellation)
    {
        await metadata.WriteAsync(source, writer, cancellation).ConfigureAwait(false);
        DateTimeOffset asked = DateTimeOffset.UtcNow;
        ResponseHeader now = await source.ReadHeadAsync(cancellation).ConfigureAwait(false);
        if (now.ClusterId != head.ClusterId || now.Revision < writer.Revision)
        {
            throw new HistoryLostException($"the cluster is another one, at revision {now.Revision}");
        }

        bool isQuiet = now.Revision == writer.Revision;
        _behindSince = isQuiet ? null : _behindSince ?? Environment.TickCount64;
        if (Environment.TickCount64 - _behindSince > s_patience.TotalMilliseconds)
        {
            throw new EtcdException(StatusCode.Unavailable,
                $"the member tells no changes after revision {writer.Revision}, and the cluster is at {now.Revision}");
        }

        if (isQuiet && (writer.Length > 0 || Environment.TickCount64 - _quietSince >= s_quietInterval.TotalMilliseconds))
        {
            _quietSince = Environment.TickCount64;
            writer.Add(new Record { Followed = new Followed { Revision = now.Revision, Term = now.RaftTerm } }, asked);
        }

        Save();
        if (isQuiet)
        {
            report.SavedAt.Set(asked.ToUnixTimeMilliseconds() / 1e3);
        }
    }

    private void Save()
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        _savedAt = Environment.TickCount64;
        if (writer.Save() is not { } saved)
        {
            return;
        }

        report.Revision.Set(writer.Saved);
        report.SavedAt.Set(now.ToUnixTimeMilliseconds() / 1e3);
        report.Segments.Add();
        long changes = writer.Changes - _reportedChanges;
        report.Changes.Add(changes);
        if (changes > 0)
        {
            report.Info("saved segment", ("from-revision", _reportedRevision + 1), ("to-revision", writer.Saved),
                ("changes", changes), ("file", saved.Segment.Name), ("file-size", GoText.Size(saved.Size)));
            (_reportedChanges, _reportedRevision) = (writer.Changes, writer.Saved);
        }
    }
}
