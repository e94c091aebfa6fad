using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Http.Callers;
using Quorate.Mvcc.Reading;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Server.Api.Calls;
using SortOrder = Quorate.Protocol.RangeRequest.Types.SortOrder;

namespace Quorate.Server.Api.Locking;

/// <summary>
/// Reads and watches the keys of one lock or election for a call (spec 03 §7). They share a prefix, and the oldest belongs to the
/// holder. All reads are local, and check no permission.
/// </summary>
internal sealed class LockQueue(ServiceContext services, ByteString name, ServerCallContext call)
{
    /// <summary>Pass this as the revision of a read to read at the newest revision that this member has.</summary>
    public const long Current = 0;

    /// <summary>
    /// The prefix of all keys in the queue: the name of the lock or election, which may be any bytes, and a slash.
    /// </summary>
    public ByteString Prefix { get; } = ByteString.CopyFrom([.. name.Span, (byte)'/']);

    public ByteString End => field ??= ByteString.CopyFrom(KeyRanges.EndOfPrefix(Prefix.Span));

    /// <summary>Returns the key that all calls with this lease share.</summary>
    public ByteString KeyOf(long lease) => ByteString.CopyFrom(
        [.. Prefix.Span, .. Encoding.ASCII.GetBytes(lease < 0 ? $"-{(ulong)-lease:x}" : lease.ToString("x"))]);

    /// <summary>
    /// Reads one key, without its value unless that is asked for. Returns the pair, or null if the key does not exist, and the
    /// revision of the read.
    /// </summary>
    public Task<(KeyValue? Pair, long Revision)> ReadKeyAsync(ByteString key, bool withValue = false) =>
        ReadAsync(new RangeRequest { Key = key, KeysOnly = !withValue });

    /// <summary>
    /// Reads the key of the holder, which is the one with the lowest creation revision. It reads at the given revision, or at the
    /// current one if that is compacted.
    /// </summary>
    public Task<(KeyValue? Pair, long Revision)> ReadHolderAsync(long revision) => ReadAsync(Sorted(SortOrder.Ascend, revision));

    /// <summary>
    /// Reads the newest of the keys that were created before <paramref name="created"/>, at the given revision, or at the current
    /// one if that is compacted.
    /// </summary>
    public Task<(KeyValue? Pair, long Revision)> ReadPredecessorAsync(long created, long revision)
    {
        RangeRequest request = Sorted(SortOrder.Descend, revision);
        (request.MaxCreateRevision, request.KeysOnly) = (created - 1, true);
        return ReadAsync(request);
    }

    /// <summary>
    /// Opens a watch stream for the changes after a revision, with one watcher for each request. The caller must dispose it.
    /// </summary>
    /// <param name="user">The user against whose limit the watchers count; null for none.</param>
    public WatchStream Watch(long revision, string? user, params ReadOnlySpan<WatchCreateRequest> watches)
    {
        // The call may now wait indefinitely, so it returns its admission ticket to the memory budget. Keeping the ticket would
        // make other calls wait for admission.
        (call as ClientCall)?.Memory.ReturnTicket();
        WatchStream stream = services.Member.Watches.Open(services.AccountOf(call));
        stream.NeedsEveryDeletion = true;
        try
        {
            foreach (WatchCreateRequest watch in watches)
            {
                watch.StartRevision = revision + 1;
                if (services.Limits.CreateWatch(stream, watch, user) is null)
                {
                    throw new EtcdException(StatusCode.ResourceExhausted, WatchStream.ShortageText);
                }
            }

            return stream;
        }
        catch
        {
            stream.Dispose();
            throw;
        }
    }

    /// <summary>Waits for the next events of a stream. Returns null if a compaction has removed them.</summary>
    public async Task<IReadOnlyList<WatchEvent>?> NextEventsAsync(WatchStream stream)
    {
        WatchOutput output = await services.Options.ReadLockWatch(stream, call.CancellationToken).ConfigureAwait(false)
            ?? throw EtcdErrors.ServerStopped;
        return output.Canceled ? null : output.Events;
    }

    private RangeRequest Sorted(SortOrder order, long revision) => new()
    {
        Key = Prefix,
        RangeEnd = End,
        SortOrder = order,
        SortTarget = RangeRequest.Types.SortTarget.Create,
        Limit = 1,
        Revision = revision,
    };

    /// <summary>
    /// Reads a range, and returns its first pair, if there is one, and the revision of the read. If the requested revision is
    /// compacted, it reads at the current one instead.
    /// </summary>
    private async Task<(KeyValue? Pair, long Revision)> ReadAsync(RangeRequest request)
    {
        try
        {
            using LazyResponse planned =
                await services.Reads.PlanAsync(services.Member.Keyspace.BeginRange(request), call).ConfigureAwait(false);
            var response = (RangeResponse)planned.ToMessage();
            return (response.Kvs.FirstOrDefault(), request.Revision == Current ? response.Header.Revision : request.Revision);
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.Compacted && request.Revision != Current)
        {
            return await ReadAsync(new RangeRequest(request) { Revision = Current }).ConfigureAwait(false);
        }
    }
}
