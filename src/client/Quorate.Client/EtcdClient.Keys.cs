using System.Runtime.CompilerServices;
using Google.Protobuf;
using Google.Protobuf.Collections;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Client;

/// <summary>Keys and transactions.</summary>
public partial class EtcdClient
{
    private const int MostOldReads = 50;
    private const int OldReadsBeforeCheck = 7;

    private static readonly TimeSpan s_oldReadPause = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// Puts a value and returns the revision of the change.
    /// </summary>
    /// <param name="lease">The lease to attach the key to; 0 for none.</param>
    /// <exception cref="EtcdException">
    /// The cluster refused the request, or gave no answer. <see cref="EtcdException.MayHaveHappened"/> tells whether the value
    /// may have been put: the client does not repeat a put that a member may have received.
    /// </exception>
    public virtual Task<long> PutAsync(EtcdBytes key, EtcdBytes value, long lease = 0,
        CancellationToken cancellation = default) =>
        SendAsync(new PutRequest { Key = key.Wire, Value = value.Wire, Lease = lease }, cancellation);

    /// <summary>Changes the value of a key and keeps its lease (etcd's IgnoreLease).</summary>
    /// <returns>The revision of the change.</returns>
    /// <exception cref="EtcdException">The kind is <see cref="EtcdErrorKind.KeyNotFound"/> if the key is missing.</exception>
    public virtual Task<long> ChangeValueAsync(EtcdBytes key, EtcdBytes value, CancellationToken cancellation = default) =>
        SendAsync(Operation.ChangeValue(key, value).Wire.RequestPut, cancellation);

    /// <summary>Changes the lease of a key and keeps its value (etcd's IgnoreValue).</summary>
    /// <param name="lease">The lease to attach the key to; 0 for none.</param>
    /// <returns>The revision of the change.</returns>
    /// <exception cref="EtcdException">The kind is <see cref="EtcdErrorKind.KeyNotFound"/> if the key is missing.</exception>
    public virtual Task<long> ChangeLeaseAsync(EtcdBytes key, long lease, CancellationToken cancellation = default) =>
        SendAsync(Operation.ChangeLease(key, lease).Wire.RequestPut, cancellation);

    /// <summary>Reads a key. Returns null if it does not exist.</summary>
    public virtual async Task<EtcdPair?> GetAsync(EtcdBytes key, CancellationToken cancellation = default)
    {
        var request = new RangeRequest { Key = key.Wire };
        RangeResponse response = await ReadAsync(request, StartRange, RevisionOf, cancellation).ConfigureAwait(false);
        return response.Kvs.Count > 0 ? Pair(response.Kvs[0]) : null;
    }

    /// <summary>Reads all keys with a prefix, in order. An empty prefix stands for all keys.</summary>
    public virtual async Task<IReadOnlyList<EtcdPair>> GetPrefixAsync(EtcdBytes prefix,
        CancellationToken cancellation = default) =>
        (await RangeAsync(KeyRange.Prefix(prefix), null, cancellation).ConfigureAwait(false)).Pairs;

    /// <summary>Reads a range.</summary>
    public virtual async Task<RangeResult> RangeAsync(KeyRange range, RangeOptions? options = null,
        CancellationToken cancellation = default)
    {
        RangeRequest request = (options ?? new RangeOptions()).ToRequest(range);
        RangeResponse response = await ReadAsync(request, StartRange, RevisionOf, cancellation).ConfigureAwait(false);
        return new RangeResult(response.Header.Revision, Pairs(response.Kvs), response.Count, response.More);
    }

    /// <summary>Counts the keys in a range.</summary>
    public virtual async Task<long> CountAsync(KeyRange range, CancellationToken cancellation = default)
    {
        var request = new RangeRequest { Key = range.Key, RangeEnd = range.End, CountOnly = true };
        RangeResponse response = await CallAsync(request, StartRange, isRead: true, cancellation).ConfigureAwait(false);
        return response.Count;
    }

    /// <summary>
    /// Reads a range of any size in the order of its keys, with one call for each page. All pages show the same revision.
    /// It waits while the user is above its limit of read bytes per second.
    /// </summary>
    /// <param name="pageSize">The number of pairs to read with one call.</param>
    /// <param name="revision">The revision to read; 0 for the current one.</param>
    /// <exception cref="EtcdCompactedException">The revision was compacted before the last page was read.</exception>
    public virtual IAsyncEnumerable<EtcdPair> ReadAllAsync(KeyRange range, int pageSize = 1000, long revision = 0,
        CancellationToken cancellation = default) => ReadPagesAsync(range, pageSize, revision, patience: null, cancellation);

    /// <param name="patience">For how long each page waits for a limit, as in <c>AtAllowedRateAsync</c>.</param>
    internal async IAsyncEnumerable<EtcdPair> ReadPagesAsync(KeyRange range, int pageSize, long revision,
        Func<TimeSpan, TimeSpan?>? patience, [EnumeratorCancellation] CancellationToken cancellation)
    {
        for (KeyRange rest = range; ;)
        {
            var options = new RangeOptions { Limit = pageSize, Revision = revision };
            RangeResult page = await AtAllowedRateAsync(() => RangeAsync(rest, options, cancellation), cancellation, patience)
                .ConfigureAwait(false);
            foreach (EtcdPair pair in page.Pairs)
            {
                yield return pair;
            }

            if (!page.HasMore)
            {
                yield break;
            }

            revision = revision == 0 ? page.Revision : revision;
            byte[] next = [.. page.Pairs[^1].Key.Span, 0];
            rest = KeyRange.Between(next, EtcdBytes.Of(range.End));
        }
    }

    /// <summary>Deletes a key or a range, and returns the number of deleted keys.</summary>
    public virtual async Task<long> DeleteAsync(KeyRange range, CancellationToken cancellation = default)
    {
        var request = new DeleteRangeRequest { Key = range.Key, RangeEnd = range.End };
        DeleteRangeResponse response = await CallAsync(
            (calls, options) => new KV.KVClient(calls).DeleteRangeAsync(request, options), false, cancellation)
                .ConfigureAwait(false);
        Connection.Advance(response.Header.Revision);
        return response.Deleted;
    }

    /// <summary>Commits a transaction.</summary>
    public virtual Task<TransactionResult> CommitAsync(EtcdTransaction transaction, CancellationToken cancellation = default) =>
        CommitAsync(transaction, transaction.IsRead, cancellation);

    /// <summary>Removes the history before a revision. Later reads and watches of that history fail.</summary>
    /// <param name="isPhysical">Wait until the member has removed the history from its disk.</param>
    public virtual Task CompactAsync(long revision, bool isPhysical = false, CancellationToken cancellation = default)
    {
        var request = new CompactionRequest { Revision = revision, Physical = isPhysical };
        return CallAsync((calls, options) => new KV.KVClient(calls).CompactAsync(request, options), false, cancellation);
    }

    /// <param name="mayRepeat">Committing the transaction twice has the same effect as committing it once.</param>
    internal async Task<TransactionResult> CommitAsync(EtcdTransaction transaction, bool mayRepeat,
        CancellationToken cancellation)
    {
        TxnRequest request = transaction.ToRequest();
        TxnResponse response = await (transaction.IsRead
            ? ReadAsync(request, StartTxn, static answer => answer.Header.Revision, cancellation)
            : CallAsync(request, StartTxn, mayRepeat, cancellation)).ConfigureAwait(false);
        Connection.Advance(response.Header.Revision);
        return ToResult(response);
    }

    internal static AsyncUnaryCall<TxnResponse> StartTxn(CallInvoker calls, CallOptions options, TxnRequest request) =>
        calls.AsyncUnaryCall(KV.TxnMethod, null, options, request);

    internal static AsyncUnaryCall<RangeResponse> StartRange(CallInvoker calls, CallOptions options, RangeRequest request) =>
        calls.AsyncUnaryCall(KV.RangeMethod, null, options, request);

    private static AsyncUnaryCall<PutResponse> StartPut(CallInvoker calls, CallOptions options, PutRequest request) =>
        calls.AsyncUnaryCall(KV.PutMethod, null, options, request);

    private async Task<long> SendAsync(PutRequest request, CancellationToken cancellation)
    {
        PutResponse response = await CallAsync(request, StartPut, isRead: false, cancellation).ConfigureAwait(false);
        Connection.Advance(response.Header.Revision);
        return response.Header.Revision;
    }

    private static long RevisionOf(RangeResponse response) => response.Header.Revision;

    private Task<TAnswer> ReadAsync<TRequest, TAnswer>(TRequest request,
        Func<CallInvoker, CallOptions, TRequest, AsyncUnaryCall<TAnswer>> call, Func<TAnswer, long> revisionOf,
        CancellationToken cancellation) => Options.NeverReadsBackwards
            ? ReadForwardsAsync(request, call, revisionOf, cancellation)
            : CallAsync(request, call, isRead: true, cancellation);

    /// <summary>
    /// Repeats a read, moving from member to member, until its revision is at least the highest that the client has seen. It
    /// fails after <c>MostOldReads</c> attempts.
    /// </summary>
    private async Task<TAnswer> ReadForwardsAsync<TRequest, TAnswer>(TRequest request,
        Func<CallInvoker, CallOptions, TRequest, AsyncUnaryCall<TAnswer>> call, Func<TAnswer, long> revisionOf,
        CancellationToken cancellation)
    {
        for (int attempt = 1; ; attempt++)
        {
            TAnswer answer = await CallAsync(request, call, isRead: true, cancellation).ConfigureAwait(false);
            if (Connection.Advance(revisionOf(answer)))
            {
                return answer;
            }

            if (attempt == OldReadsBeforeCheck && FirstKeyOf(request) is { } key)
            {
                await NoticeRestoreAsync(key, cancellation).ConfigureAwait(false);
            }

            if (attempt >= MostOldReads)
            {
                throw new EtcdException(StatusCode.Unavailable,
                    "etcdclient: no cluster members have a revision higher than the previously received revision");
            }

            Connection.Endpoints.Skip();
            await Task.Delay(s_oldReadPause, Options.TimeProvider, cancellation).ConfigureAwait(false);
        }
    }

    private static ByteString? FirstKeyOf(object? read) => read switch
    {
        RangeRequest range => range.Key,
        TxnRequest txn => txn.Compare.Select(compare => compare.Key)
            .Concat(txn.Success.Concat(txn.Failure).Select(operation => operation.RequestRange?.Key))
            .FirstOrDefault(key => key is not null),
        _ => null,
    };

    /// <summary>
    /// Checks whether a restore has set the cluster's revision back. If so, <c>GetRevisionAsync</c> lowers the highest revision
    /// that the client has seen. Without that, every member would seem to be behind after a restore, and reads would fail.
    /// </summary>
    private async Task NoticeRestoreAsync(ByteString key, CancellationToken cancellation)
    {
        try
        {
            await GetRevisionAsync(key, cancellation).ConfigureAwait(false);
        }
        catch (EtcdException)
        {
            // It is still unknown whether the cluster was restored. That is not fatal, because the caller repeats its read.
        }
    }

    internal static EtcdPair Pair(KeyValue pair) =>
        new(pair.Key.Memory, pair.Value.Memory, pair.CreateRevision, pair.ModRevision, pair.Version, pair.Lease);

    private static IReadOnlyList<EtcdPair> Pairs(RepeatedField<KeyValue> pairs) => [.. pairs.Select(Pair)];

    internal static TransactionResult ToResult(TxnResponse response) =>
        new(response.Succeeded, response.Header.Revision, [.. response.Responses.Select(ToResult)]);

    private static OperationResult ToResult(ResponseOp response) => response.ResponseCase switch
    {
        ResponseOp.ResponseOneofCase.ResponseRange => new(Pairs(response.ResponseRange.Kvs), response.ResponseRange.Count),
        ResponseOp.ResponseOneofCase.ResponsePut => new(response.ResponsePut.PrevKv is { } pair ? [Pair(pair)] : [], 1),
        ResponseOp.ResponseOneofCase.ResponseDeleteRange =>
            new(Pairs(response.ResponseDeleteRange.PrevKvs), response.ResponseDeleteRange.Deleted),
        ResponseOp.ResponseOneofCase.ResponseTxn => new([], 0, ToResult(response.ResponseTxn)),
        _ => new([], 0),
    };
}
