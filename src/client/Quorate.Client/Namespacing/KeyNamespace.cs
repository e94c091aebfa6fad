using Google.Protobuf;
using Google.Protobuf.Collections;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.KeyValues;
using Quorate.Protocol.Locks;

namespace Quorate.Client.Namespacing;

/// <summary>
/// Converts the keys in messages for a client that sees only the keys with a prefix. Requests are copied, because the client may
/// repeat the original. Answers are changed in place.
/// </summary>
internal sealed class KeyNamespace(ByteString prefix)
{
    private static readonly ByteString s_zero = ByteString.CopyFrom(0);

    private readonly ByteString _end = KeyRange.Prefix(EtcdBytes.Of(prefix)).End;

    public ByteString Prefix => prefix;

    /// <summary>
    /// Returns a copy of a request in which the keys have the prefix. A request of a type without keys is returned as it is.
    /// </summary>
    public T Enter<T>(T request)
        where T : class
    {
        if (request is not (RangeRequest or PutRequest or DeleteRangeRequest or TxnRequest or WatchRequest or LockRequest
            or UnlockRequest or CampaignRequest or ProclaimRequest or ResignRequest or LeaderRequest))
        {
            return request;
        }

        T copy = ((IDeepCloneable<T>)request).Clone();
        EnterInPlace(copy);
        return copy;
    }

    /// <summary>
    /// Removes the prefix from all keys in an answer. From the list of a lease's keys, it also drops those outside the namespace.
    /// </summary>
    public void Leave(object answer)
    {
        switch (answer)
        {
            case RangeResponse range:
                Leave(range.Kvs);
                break;
            case RangeStreamResponse { RangeResponse: { } range }:
                Leave(range.Kvs);
                break;
            case PutResponse { PrevKv: { } previous }:
                Leave(previous);
                break;
            case DeleteRangeResponse deletion:
                Leave(deletion.PrevKvs);
                break;
            case TxnResponse transaction:
                Leave(transaction);
                break;
            case WatchResponse watch:
                foreach (Event change in watch.Events)
                {
                    Leave(change.Kv);
                    Leave(change.PrevKv);
                }

                break;
            case LockResponse held:
                held.Key = WithoutPrefix(held.Key);
                break;
            case CampaignResponse { Leader: { } leader }:
                (leader.Name, leader.Key) = (WithoutPrefix(leader.Name), WithoutPrefix(leader.Key));
                break;
            case LeaderResponse leader:
                Leave(leader.Kv);
                break;
            case LeaseTimeToLiveResponse lease:
                ByteString[] own = [.. lease.Keys.Where(key => key.Span.StartsWith(prefix.Span)).Select(WithoutPrefix)];
                lease.Keys.Clear();
                lease.Keys.Add(own);
                break;
        }
    }

    private void EnterInPlace(object request)
    {
        switch (request)
        {
            case RangeRequest range:
                (range.Key, range.RangeEnd) = (WithPrefix(range.Key), End(range.RangeEnd));
                break;
            case PutRequest put:
                put.Key = WithPrefix(put.Key);
                break;
            case DeleteRangeRequest deletion:
                (deletion.Key, deletion.RangeEnd) = (WithPrefix(deletion.Key), End(deletion.RangeEnd));
                break;
            case TxnRequest transaction:
                Enter(transaction);
                break;
            case WatchRequest { CreateRequest: { } watch }:
                // etcd treats an empty key in a watch as the key with the single byte 0 (spec 02 §7.1). Substitute that key here,
                // because an empty one would get no prefix and so lie outside the namespace.
                watch.Key = WithPrefix(watch.Key.IsEmpty ? s_zero : watch.Key);
                watch.RangeEnd = End(watch.RangeEnd);
                break;
            default:
                EnterQueue(request);
                break;
        }
    }

    /// <summary>
    /// Adds the prefix to the names and keys in requests of the lock and election services (spec 03 §7.7, §7.8).
    /// </summary>
    private void EnterQueue(object request)
    {
        switch (request)
        {
            case LockRequest locking:
                locking.Name = Joined(locking.Name);
                break;
            case UnlockRequest unlocking:
                unlocking.Key = WithPrefix(unlocking.Key);
                break;
            case CampaignRequest campaign:
                campaign.Name = Joined(campaign.Name);
                break;
            case LeaderRequest question:
                question.Name = Joined(question.Name);
                break;
            case ProclaimRequest { Leader: { } leader }:
                (leader.Name, leader.Key) = (Joined(leader.Name), WithPrefix(leader.Key));
                break;
            case ResignRequest { Leader: { } leader }:
                (leader.Name, leader.Key) = (Joined(leader.Name), WithPrefix(leader.Key));
                break;
        }
    }

    private void Enter(TxnRequest transaction)
    {
        foreach (Compare condition in transaction.Compare)
        {
            (condition.Key, condition.RangeEnd) = (WithPrefix(condition.Key), End(condition.RangeEnd));
        }

        foreach (RequestOp step in transaction.Success.Concat(transaction.Failure))
        {
            EnterInPlace((object?)step.RequestRange ?? step.RequestPut ?? step.RequestDeleteRange ?? (object?)step.RequestTxn
                ?? step);
        }
    }

    private void Leave(TxnResponse transaction)
    {
        foreach (ResponseOp step in transaction.Responses)
        {
            Leave((object?)step.ResponseRange ?? step.ResponsePut ?? step.ResponseDeleteRange ?? (object?)step.ResponseTxn
                ?? step);
        }
    }

    private void Leave(RepeatedField<KeyValue> pairs)
    {
        foreach (KeyValue pair in pairs)
        {
            Leave(pair);
        }
    }

    private void Leave(KeyValue? pair)
    {
        if (pair is not null)
        {
            pair.Key = WithoutPrefix(pair.Key);
        }
    }

    /// <summary>Adds the prefix to a key. An empty key stays empty, so that the member refuses it.</summary>
    private ByteString WithPrefix(ByteString key) =>
        key.IsEmpty ? key : Joined(key);

    private ByteString Joined(ByteString name) => UnsafeByteOperations.UnsafeWrap((byte[])[.. prefix.Span, .. name.Span]);

    private ByteString WithoutPrefix(ByteString key) =>
        key.Span.StartsWith(prefix.Span) ? UnsafeByteOperations.UnsafeWrap(key.Memory[prefix.Length..]) : key;

    /// <summary>
    /// Adds the prefix to the end of a range. The single byte 0, which means "up to the last key", becomes the end of the
    /// namespace.
    /// </summary>
    private ByteString End(ByteString end) => end.Span is [0] ? _end : WithPrefix(end);
}
