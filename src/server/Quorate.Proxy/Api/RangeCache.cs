using Google.Protobuf;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Proxy.Metrics;

namespace Quorate.Proxy.Api;

/// <summary>
/// Caches the results of range requests for serializable reads, which may return old data. A result is removed when a write
/// through this proxy changes its range. It is removed after ten seconds in any case, because other clients write without this
/// proxy. The results count in the memory budget, which takes them away when calls need the room. It is thread-safe.
/// </summary>
/// <remarks>
/// A read and a write can overlap, so that the read's old result arrives after the write has already removed the cached ones.
/// Caching it then would hide the write from the very client that made it. So every write increments <c>Mark</c>, and a result is
/// cached only if <c>Mark</c> has not changed since its request was sent.
/// </remarks>
internal sealed class RangeCache : IDisposable
{
    /// <summary>The maximum number of cached results. It is low because deleting a range visits all of them.</summary>
    private const int MaxResults = 2048;

    /// <summary>The maximum size in bytes of a result together with its request. Larger ones are not cached.</summary>
    private const int MaxResultSize = 1024 * 1024;

    /// <summary>The approximate memory in bytes that a result or a key-value pair takes beyond its encoded size.</summary>
    private const int Overhead = 200;

    private static readonly TimeSpan s_lifetime = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly Dictionary<(string Caller, ByteString Request), LinkedListNode<Entry>> _entries = [];

    /// <summary>The results, newest first.</summary>
    private readonly LinkedList<Entry> _byAge = [];
    private readonly RangeIndex<LinkedListNode<Entry>> _byRange = new();
    private readonly ProxyMetrics _metrics;
    private readonly TimeProvider _time;
    private readonly ITimer _expiry;
    private readonly Account _account;
    private readonly BudgetedByteCounter _memory;
    private long _mark;
    private long _size;

    public RangeCache(ProxyMetrics metrics, Account account, TimeProvider time)
    {
        (_metrics, _account, _time) = (metrics, account, time);
        _memory = account.CountQueue(Clear);
        _expiry = time.CreateTimer(_ => Expire(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>
    /// A counter that rises whenever a write invalidates results or the cache is cleared. If it has changed since a read was
    /// sent, that read's result may lack a write, and is not cached.
    /// </summary>
    public long Mark => Volatile.Read(ref _mark);

    public RangeResponse? Find(string caller, RangeRequest request)
    {
        lock (_lock)
        {
            if (_entries.TryGetValue((caller, KeyOf(request)), out LinkedListNode<Entry>? found))
            {
                if (_time.GetElapsedTime(found.Value.Since) < s_lifetime)
                {
                    _metrics.CacheHits.Add(1);
                    return found.Value.Response;
                }
            }
        }

        _metrics.CacheMisses.Add(1);
        return null;
    }

    /// <param name="mark">
    /// The value of <see cref="Mark"/> before the request was sent. If it has changed, the result is not cached.
    /// </param>
    /// <param name="response">
    /// The response; null if it was relayed without being parsed. Even a response that is not cached removes the older result for
    /// the same request.
    /// </param>
    public void Add(string caller, RangeRequest request, RangeResponse? response, long mark)
    {
        int size = (response?.CalculateSize() ?? 0) + request.CalculateSize();
        (string, ByteString) key = (caller, KeyOf(request));
        lock (_lock)
        {
            if (_entries.TryGetValue(key, out LinkedListNode<Entry>? before))
            {
                Remove(before);
                _metrics.CacheKeys.Set(_entries.Count);
            }

            if (response is null || mark != _mark || size > MaxResultSize || !_account.HasSpareMemory)
            {
                return;
            }

            size += caller.Length + (Overhead * (1 + response.Kvs.Count));
            if (_byAge.Count == 0)
            {
                _expiry.Change(s_lifetime, Timeout.InfiniteTimeSpan);
            }

            _entries[key] = _byAge.AddFirst(new Entry(key, request.Key, request.RangeEnd, response, size, _time.GetTimestamp()));
            _byRange.Add(request.Key, request.RangeEnd, _byAge.First!);
            _size += size;
            while (_size > _account.Budget.Limit / 8 || _entries.Count > MaxResults || !_memory.TryGrowTo(_size))
            {
                Remove(_byAge.Last!);
            }

            _metrics.CacheKeys.Set(_entries.Count);
        }
    }

    /// <summary>Removes all results that a write may have changed.</summary>
    public void Forget(IMessage write)
    {
        lock (_lock)
        {
            _mark++;
            ForgetUnder(write);
            _metrics.CacheKeys.Set(_entries.Count);
        }
    }

    public void Clear()
    {
        lock (_lock)
        {
            _mark++;
            _entries.Clear();
            _byAge.Clear();
            _byRange.Clear();
            _size = 0;
            _memory.Clear();
            _metrics.CacheKeys.Set(0);
        }
    }

    public void Dispose() => _expiry.Dispose();

    /// <summary>Removes the results that are too old, and sets the timer to the expiry of the oldest remaining one.</summary>
    private void Expire()
    {
        lock (_lock)
        {
            while (_byAge.Last is { } oldest)
            {
                TimeSpan rest = s_lifetime - _time.GetElapsedTime(oldest.Value.Since);
                if (rest > TimeSpan.Zero)
                {
                    _expiry.Change(rest, Timeout.InfiniteTimeSpan);
                    break;
                }

                Remove(oldest);
            }

            _metrics.CacheKeys.Set(_entries.Count);
        }
    }

    private void ForgetUnder(IMessage write)
    {
        switch (write)
        {
            case PutRequest put:
                Forget(put.Key, ByteString.Empty);
                break;
            case DeleteRangeRequest deletion:
                Forget(deletion.Key, deletion.RangeEnd);
                break;
            case TxnRequest transaction:
                foreach (RequestOp step in transaction.Success.Concat(transaction.Failure))
                {
                    ForgetUnder((IMessage?)step.RequestPut ?? (IMessage?)step.RequestDeleteRange ?? (IMessage?)step.RequestTxn
                        ?? step);
                }

                break;
        }
    }

    private void Forget(ByteString key, ByteString end)
    {
        foreach (LinkedListNode<Entry> node in end.IsEmpty ? _byRange.FindCandidates(key) : [.. _entries.Values])
        {
            if (KeyRanges.Overlap(node.Value.Key, node.Value.End, key, end))
            {
                Remove(node);
            }
        }
    }

    private void Remove(LinkedListNode<Entry> node)
    {
        _entries.Remove(node.Value.Id);
        _byAge.Remove(node);
        _byRange.Remove(node.Value.Key, node.Value.End, node);
        _memory.ShrinkTo(_size -= node.Value.Size);
    }

    /// <summary>The key of a request in the cache. Linearizable and serializable requests share results.</summary>
    private static ByteString KeyOf(RangeRequest request)
    {
        bool isSerializable = request.Serializable;
        request.Serializable = false;
        ByteString key = request.ToByteString();
        request.Serializable = isSerializable;
        return key;
    }

    private sealed record Entry((string Caller, ByteString Request) Id, ByteString Key, ByteString End, RangeResponse Response,
        int Size, long Since);
}
