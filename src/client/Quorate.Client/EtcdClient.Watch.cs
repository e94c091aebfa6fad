using System.Runtime.CompilerServices;
using Grpc.Core;
using Quorate.Client.Watching;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Client;

/// <summary>Watches.</summary>
public partial class EtcdClient
{
    private const string RefusalStart = "rpc error: code = ";
    private const string RefusalText = " desc = ";

    /// <summary>
    /// Returns the changes of a key or a range until it is cancelled. If the connection is lost or the member has no leader, the
    /// watch continues at another member, without repeating or skipping a change. Watches share streams, but a slow reader
    /// does not delay the others: once it is some megabytes behind, its watch stops receiving until it has caught up. A
    /// compaction in that time can end the watch, so move slow work to a queue of your own.
    /// </summary>
    /// <exception cref="EtcdCompactedException">
    /// Thrown while reading: changes that the watch has not received yet were compacted, or the cluster was restored.
    /// </exception>
    /// <exception cref="EtcdException">
    /// Thrown while reading: the user may not read the range, or no member started the watch within
    /// <see cref="EtcdClientOptions.CallTimeout"/>. With <see cref="EtcdClientOptions.WaitsForMember"/> there is no such limit.
    /// Once started, a watch survives outages of any length.
    /// </exception>
    public virtual IAsyncEnumerable<WatchBatch> WatchAsync(KeyRange range, WatchOptions? options = null,
        CancellationToken cancellation = default) =>
        WatchAsync(range, options ?? new WatchOptions(), follows: false, cancellation);

    /// <summary>
    /// Starts a watch. When the method returns, a member has confirmed the watch. The watch returns all changes after
    /// <see cref="EtcdWatch.Revision"/>.
    /// </summary>
    /// <param name="cancellation">Cancels the start, but not the started watch.</param>
    /// <exception cref="EtcdException">
    /// No member could be reached within <see cref="EtcdClientOptions.CallTimeout"/>, or the user may not read the range.
    /// </exception>
    public virtual Task<EtcdWatch> StartWatchAsync(KeyRange range, WatchOptions? options = null,
        CancellationToken cancellation = default) =>
        EtcdWatch.StartAsync(this, range, options ?? new WatchOptions(), present: null, cancellation);

    /// <summary>
    /// Reads a range and then watches it. The watch begins directly after the revision that was read, so no change is missed.
    /// </summary>
    /// <param name="options">The options of the watch. <see cref="WatchOptions.StartRevision"/> is ignored.</param>
    /// <param name="cancellation">Cancels the read and the start, but not the started watch.</param>
    /// <exception cref="EtcdException">No member could be reached, or the user may not read the range.</exception>
    public virtual async Task<EtcdWatch> ReadAndWatchAsync(KeyRange range, WatchOptions? options = null,
        CancellationToken cancellation = default)
    {
        while (true)
        {
            CacheView present = await EtcdCache.ListAsync(this, range, cancellation).ConfigureAwait(false);
            WatchOptions later = (options ?? new WatchOptions()) with { StartRevision = present.Revision + 1 };
            EtcdWatch watch = await EtcdWatch.StartAsync(this, range, later, [.. present.Pairs], cancellation)
                .ConfigureAwait(false);
            bool isValid = false;
            try
            {
                // If the watch was interrupted while it started, the cluster may have been restored since the read. Read the same
                // revision again, and start over unless it still has the same content.
                isValid = !watch.WasInterrupted || ReferenceEquals(present.Pairs, present.ReplacedBy(
                    await EtcdCache.ListAsync(this, range, cancellation, present.Revision).ConfigureAwait(false)).Pairs);
            }
            catch (EtcdException error) when (error.Kind is EtcdErrorKind.Compacted or EtcdErrorKind.FutureRevision)
            {
                // The cluster no longer has the revision that was read, so start over with a new read.
            }
            finally
            {
                if (!isValid)
                {
                    await watch.DisposeAsync().ConfigureAwait(false);
                }
            }

            if (isValid)
            {
                return watch;
            }
        }
    }

    /// <summary>Reads a range into a cache, and keeps the cache up to date.</summary>
    /// <exception cref="EtcdException">
    /// No member could be reached, the user may not read the range, or a limit of reads had no room within
    /// <see cref="EtcdClientOptions.CallTimeout"/> after the time that the member named.
    /// </exception>
    public virtual Task<EtcdCache> OpenCacheAsync(KeyRange range, CancellationToken cancellation = default) =>
        EtcdCache.OpenAsync(this, range, isOptional: false, cancellation);

    /// <summary>The time limit for the start of a watch; null for no limit.</summary>
    internal TimeSpan? StartLimit => Options.WaitsForMember ? null : Options.CallTimeout;

    /// <summary>
    /// Like <see cref="WatchAsync(KeyRange, WatchOptions?, CancellationToken)"/>, for callers that have read a state and
    /// wait for it to change. The start has no time limit. The caller must read the state again after an
    /// <see cref="EtcdCompactedException"/>, which is also thrown after each interruption, because the cluster may have been
    /// restored.
    /// </summary>
    internal IAsyncEnumerable<WatchBatch> FollowAsync(KeyRange range, WatchOptions options, CancellationToken cancellation) =>
        WatchAsync(range, options, follows: true, cancellation);

    private async IAsyncEnumerable<WatchBatch> WatchAsync(KeyRange range, WatchOptions options, bool follows,
        [EnumeratorCancellation] CancellationToken cancellation)
    {
        var channel = new SharedWatchChannel(Watches, follows ? WatchPurpose.Lock : WatchPurpose.Events,
            !follows && options.StartRevision > 0 ? StreamGroup.CatchingUp : StreamGroup.Settled);
        using var reader = new WatchReader(this, ToRequest(range, options), cancellation, channel)
        {
            StartLimit = follows ? null : StartLimit,
            Continuity = follows ? null : new WatchResumeCheck(this, range),
            EndsAfterInterruption = follows,
        };
        while (true)
        {
            WatchBatch batch = await ReadAsync(reader).ConfigureAwait(false);
            if (batch.Events.Count > 0 || options.WithProgress)
            {
                yield return batch;
            }
        }
    }

    /// <summary>
    /// Returns the current revision of the cluster, from a linearizable read of a key that the user may read. If it is lower than
    /// one that the client had seen before the call, the cluster was restored, and the client's highest seen revision is set
    /// back.
    /// </summary>
    internal async Task<long> GetRevisionAsync(Google.Protobuf.ByteString key, CancellationToken cancellation)
    {
        long before = Connection.SeenRevision;
        RangeResponse now = await CallAsync(new RangeRequest { Key = key, CountOnly = true }, StartRange, isRead: true,
            cancellation).ConfigureAwait(false);
        if (now.Header.Revision < before)
        {
            Connection.Rewind(now.Header.Revision);
        }

        Connection.Advance(now.Header.Revision);
        return now.Header.Revision;
    }

    /// <summary>Reads the next changes, or the next progress report, which has no changes.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    internal static async ValueTask<WatchBatch> ReadAsync(WatchReader reader)
    {
        WatchResponse response = await reader.NextAsync().ConfigureAwait(false);
        if (response.Canceled)
        {
            bool isCompacted =
                response.CompactRevision != 0 || EtcdErrors.KindOf(response.CancelReason) == EtcdErrorKind.Compacted;
            throw reader.Describe(
                isCompacted ? new EtcdCompactedException(response.CompactRevision) : Refusal(response.CancelReason));
        }

        return MoveToBatch(response);
    }

    /// <summary>
    /// Removes each event from the response as it converts it. A revision cannot be split, so a mass deletion would otherwise be
    /// in memory twice.
    /// </summary>
    internal static WatchBatch MoveToBatch(WatchResponse response)
    {
        var events = new WatchEvent[response.Events.Count];
        for (int index = events.Length - 1; index >= 0; index--)
        {
            events[index] = ToEvent(response.Events[index]);
            response.Events.RemoveAt(index);
        }

        return new WatchBatch(events.Length == 0 ? response.Header.Revision : events[^1].Pair.ModRevision, events);
    }

    internal static WatchCreateRequest ToRequest(KeyRange range, WatchOptions options)
    {
        var request = new WatchCreateRequest
        {
            Key = range.Key,
            RangeEnd = range.End,
            StartRevision = options.StartRevision,
            PrevKv = options.WithPrevious,
            ProgressNotify = options.WithProgress,
        };
        if (options.DeletesOnly)
        {
            request.Filters.Add(WatchCreateRequest.Types.FilterType.Noput);
        }

        if (options.PutsOnly)
        {
            request.Filters.Add(WatchCreateRequest.Types.FilterType.Nodelete);
        }

        return request;
    }

    /// <summary>
    /// Parses the reason for which a member cancelled a watch, such as "rpc error: code = PermissionDenied desc = etcdserver:
    /// permission denied" (spec 02 §7.1).
    /// </summary>
    internal static EtcdException Refusal(string reason)
    {
        int text = reason.IndexOf(RefusalText, StringComparison.Ordinal);
        return text > 0 && reason.StartsWith(RefusalStart, StringComparison.Ordinal)
            ? new EtcdException(Enum.TryParse(reason[RefusalStart.Length..text], out StatusCode code) ? code : StatusCode.Unknown,
                reason[(text + RefusalText.Length)..])
            : new EtcdException(StatusCode.Cancelled, reason.Length > 0 ? reason : EtcdErrors.WatchCanceled.Message);
    }

    private static WatchEvent ToEvent(Event change) =>
        new(change.Type == Event.Types.EventType.Delete, Pair(change.Kv), change.PrevKv is { } previous ? Pair(previous) : null);
}
