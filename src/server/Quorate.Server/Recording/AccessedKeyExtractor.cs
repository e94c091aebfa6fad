using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Locks;
using Action = Quorate.Protocol.Observing.KeyAccess.Types.Action;

namespace Quorate.Server.Recording;

/// <summary>Finds the keys that a call has read and written.</summary>
internal static class AccessedKeyExtractor
{
    /// <summary>
    /// The most keys that one record lists. It is enough for the 1,000 events that Kubernetes attaches to one lease at most.
    /// </summary>
    public const int MaxListed = 1024;

    /// <param name="request">A client's request, or what was proposed for it.</param>
    /// <param name="result">
    /// The response: a message or a <see cref="LazyResponse"/>. If it is null, it is unknown which branch of a transaction ran,
    /// so the keys of both are listed.
    /// </param>
    public static RecordedKeyAccess[] Of(object? request, object? result)
    {
        var lazy = result as LazyResponse;
        object? response = lazy?.Message ?? result;
        return request switch
        {
            PutRequest put => [One(Action.Put, put.Key)],
            RangeRequest range => [new RecordedKeyAccess(Action.Read, range.Key, range.RangeEnd)],
            TxnRequest txn => Of(txn, response as TxnResponse, lazy),
            DeleteRangeRequest delete => [Of(delete, response as DeleteRangeResponse)],
            InternalRaftRequest entry => Of(entry.Put ?? entry.Txn ?? entry.DeleteRange ?? (object?)entry.LeaseRevoke, result),
            LeaseRevokeRequest when response is LeaseRevokeResponse revoked => OfLease(revoked.DeletedKeys, isDeleted: true),
            WatchCreateRequest watch => [new RecordedKeyAccess(Action.Read, watch.Key, watch.RangeEnd)],
            LockRequest take => OfQueue(take.Name, (response as LockResponse)?.Key),
            UnlockRequest release => [One(Action.Delete, release.Key)],
            CampaignRequest campaign => OfQueue(campaign.Name, (response as CampaignResponse)?.Leader?.Key),
            LeaderRequest leader => [One(Action.Read, leader.Name)],
            _ => [],
        };
    }

    /// <summary>
    /// Lists the keys of a lease as deletions or, if they are more than <see cref="MaxListed"/>, one range that contains them.
    /// They are counted as deleted only if <paramref name="isDeleted"/> is true.
    /// </summary>
    public static RecordedKeyAccess[] OfLease(IReadOnlyList<byte[]> keys, bool isDeleted)
    {
        int each = isDeleted ? 1 : 0;
        if (keys.Count <= MaxListed)
        {
            return [.. keys.Select(key => One(Action.Delete, UnsafeByteOperations.UnsafeWrap(key)) with { Deleted = each })];
        }

        (byte[] first, byte[] last) = (keys.Min(ByteOrder.Instance)!, keys.Max(ByteOrder.Instance)!);
        return
        [
            new RecordedKeyAccess(Action.Delete, ByteString.CopyFrom(first), ByteString.CopyFrom([.. last, 0]))
            {
                Deleted = each * keys.Count,
            },
        ];
    }

    /// <summary>Lists the name of a lock or an election, and the key that the caller has got in it, if any.</summary>
    private static RecordedKeyAccess[] OfQueue(ByteString name, ByteString? key) =>
        key is null ? [One(Action.Put, name)] : [One(Action.Put, name), One(Action.Put, key)];

    private static RecordedKeyAccess One(Action action, ByteString key) => new(action, key, ByteString.Empty);

    private static RecordedKeyAccess Of(DeleteRangeRequest request, DeleteRangeResponse? response) =>
        new(Action.Delete, request.Key, request.RangeEnd) { Deleted = int.CreateSaturating(response?.Deleted ?? 0) };

    private static RecordedKeyAccess[] Of(TxnRequest request, TxnResponse? response, LazyResponse? lazy)
    {
        var found = new List<RecordedKeyAccess>(1);
        Add(found, request, response, lazy);
        return found.Count > 0
            ? [.. found]
            : [.. request.Compare.Select(compare => new RecordedKeyAccess(Action.Read, compare.Key, compare.RangeEnd))];
    }

    private static void Add(List<RecordedKeyAccess> found, TxnRequest request, TxnResponse? response, LazyResponse? lazy)
    {
        IList<RequestOp> operations = response switch
        {
            null => [.. request.Success, .. request.Failure],
            { Succeeded: true } => request.Success,
            _ => request.Failure,
        };
        for (int index = 0; index < operations.Count; index++)
        {
            ResponseOp? result = index < response?.Responses.Count ? response.Responses[index] : null;
            switch (operations[index])
            {
                case { RequestPut: { } put }:
                    AddSized(One(Action.Put, put.Key), put, result?.ResponsePut);
                    break;
                case { RequestRange: { } range }:
                    AddSized(new RecordedKeyAccess(Action.Read, range.Key, range.RangeEnd), range, result?.ResponseRange);
                    break;
                case { RequestDeleteRange: { } delete }:
                    AddSized(Of(delete, result?.ResponseDeleteRange), delete, result?.ResponseDeleteRange);
                    break;
                case { RequestTxn: { } nested }:
                    Add(found, nested, result?.ResponseTxn, lazy);
                    break;
            }
        }

        void AddSized(RecordedKeyAccess access, IMessage operation, IMessage? part) => found.Add(access with
        {
            RequestBytes = operation.CalculateSize(),
            ResponseBytes = part is null ? 0 : int.CreateSaturating(lazy?.RowsOf(part)?.Size ?? 0),
        });
    }
}
