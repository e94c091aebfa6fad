using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Plans;

/// <summary>
/// Reads the keys with one prefix in a running cluster, and reads and writes given keys. No call needs a permission for others.
/// Its methods throw an <see cref="EtcdException"/> when the cluster refuses a call or stays unavailable.
/// </summary>
internal sealed class LivePrefixClient(EtcdClient client, ByteString prefix)
{
    /// <summary>
    /// The limit for the size of a response that the underlying <c>EtcdClient</c> should be given. A page of keys that exceeds it
    /// is requested again with fewer keys.
    /// </summary>
    public const int MaxAnswerBytes = 64 << 20;

    private const int ShrinkFactor = 16;
    private const int MaxPageKeys = 1000;
    private const int PageBytes = 2 << 20;
    private const int MaxAttempts = 20;
    private const int MaxKnownLeases = 100_000;

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(500);

    private readonly Dictionary<long, long?> _grantedTtls = [];
    private ulong? _clusterId;

    /// <summary>The most keys that one transaction reads. It is lowered when the cluster refuses so many.</summary>
    private int _maxReads = 128;

    public EtcdClient Client => client;

    public ByteString Prefix => prefix;

    public KeyRange Range { get; } = KeyRange.Prefix(EtcdBytes.Of(prefix));

    /// <summary>The ID of the cluster; 0 before the first response.</summary>
    public ulong ClusterId => _clusterId ?? 0;

    /// <summary>The highest revision that a response has reported.</summary>
    public long LastRevision { get; private set; }

    /// <summary>The ID of the cluster and its current revision, confirmed by a quorum.</summary>
    public async Task<ResponseHeader> ReadHeadAsync(CancellationToken cancellation) =>
        (await RangeAsync(new RangeRequest { Key = Range.Key, CountOnly = true }, cancellation).ConfigureAwait(false)).Header;

    /// <summary>Whether the state at a revision can still be read.</summary>
    public async Task<bool> HasAsync(long revision, CancellationToken cancellation)
    {
        try
        {
            await RangeAsync(new RangeRequest { Key = Range.Key, CountOnly = true, Revision = revision }, cancellation)
                .ConfigureAwait(false);
            return true;
        }
        catch (EtcdCompactedException)
        {
            return false;
        }
    }

    /// <summary>Reads the keys at a revision in their order. The number of keys in a page adapts to their size.</summary>
    /// <param name="mayAdvance">
    /// Whether to continue if the revision is compacted, by reading each remaining page at the revision that is current then.
    /// </param>
    /// <param name="isExact">Whether to read only the key that equals the prefix.</param>
    /// <param name="keysOnly">Whether to leave out the values.</param>
    /// <exception cref="EtcdCompactedException">The revision is compacted, and <c>mayAdvance</c> is false.</exception>
    public async IAsyncEnumerable<KeyValue> ReadAsync(long revision, bool mayAdvance,
        [EnumeratorCancellation] CancellationToken cancellation, bool isExact = false, bool keysOnly = false)
    {
        ByteString end = isExact ? ByteString.Empty : Range.End;
        var request = new RangeRequest { Key = Range.Key, RangeEnd = end, Revision = revision, Limit = 1, KeysOnly = keysOnly };
        var range = new NarrowingRange(request, prefix.Length);
        while (true)
        {
            RangeResponse page;
            try
            {
                page = await ReadPageAsync(request, cancellation).ConfigureAwait(false);
            }
            catch (EtcdCompactedException) when (mayAdvance && request.Revision != 0)
            {
                request.Revision = 0;
                continue;
            }

            foreach (KeyValue pair in page.Kvs)
            {
                yield return pair;
            }

            if (!range.Advance(page, page.Kvs is [.., var last] ? ByteString.CopyFrom([.. last.Key.Span, 0]) : request.Key))
            {
                yield break;
            }

            if (page.More)
            {
                request.Limit = Math.Clamp(request.Limit * PageBytes / page.CalculateSize(), 1,
                    Math.Min(2 * request.Limit, MaxPageKeys));
            }
        }
    }

    /// <summary>
    /// Counts the keys at a revision: all of them, those that continue the prefix with a separator, and those that continue it
    /// otherwise. For /app/v1, these are /app/v1/db and /app/v10/db.
    /// </summary>
    public async Task<(long All, long InFolder, long Longer)> CountAsync(ByteString separator, long revision,
        CancellationToken cancellation)
    {
        long all = await CountAsync(Range.Key, Range.End).ConfigureAwait(false);
        KeyRange folder = KeyRange.Prefix((byte[])[.. prefix.Span, .. separator.Span]);
        long inFolder = await CountAsync(folder.Key, folder.End).ConfigureAwait(false);
        long exact = await CountAsync(Range.Key, ByteString.Empty).ConfigureAwait(false);
        return (all, inFolder, all - inFolder - exact);

        async Task<long> CountAsync(ByteString key, ByteString end)
        {
            var request = new RangeRequest { Key = key, RangeEnd = end, Revision = revision, CountOnly = true };
            return (await RangeAsync(request, cancellation).ConfigureAwait(false)).Count;
        }
    }

    /// <summary>Reads one key; null if it does not exist.</summary>
    /// <param name="revision">The revision to read at; 0 for the current one.</param>
    public async Task<KeyValue?> ReadKeyAsync(ByteString key, long revision, CancellationToken cancellation) =>
        (await RangeAsync(new RangeRequest { Key = key, Revision = revision }, cancellation).ConfigureAwait(false))
            .Kvs.FirstOrDefault();

    /// <summary>
    /// Returns each item with the current state of its key, which is null if the key does not exist. As for pages, the number of
    /// keys that are read at once adapts to their size.
    /// </summary>
    /// <param name="revision">The revision to read at; 0 for the current one.</param>
    public async IAsyncEnumerable<(T Item, KeyValue? Now)> LookUpAsync<T>(IAsyncEnumerable<T> items, Func<T, ByteString> keyOf,
        Func<T, long> sizeOf, [EnumeratorCancellation] CancellationToken cancellation, long revision = 0)
    {
        await using IAsyncEnumerator<T> source = items.GetAsyncEnumerator(cancellation);
        List<T> waiting = [];
        for (int count = 1; ;)
        {
            for (long bytes = waiting.Sum(sizeOf);
                waiting.Count < count && bytes < PageBytes / 2 && await source.MoveNextAsync().ConfigureAwait(false);
                bytes += sizeOf(source.Current))
            {
                waiting.Add(source.Current);
            }

            if (waiting.Count == 0)
            {
                yield break;
            }

            TxnResponse found =
                await ReadFirstAsync(waiting.Take(count).Select(keyOf), revision, cancellation).ConfigureAwait(false);
            count = Math.Clamp(found.Responses.Count * PageBytes / found.CalculateSize(), 1, Math.Min(2 * count, _maxReads));
            foreach ((T item, ResponseOp response) in waiting.Zip(found.Responses))
            {
                yield return (item, response.ResponseRange.Kvs.FirstOrDefault());
            }

            waiting.RemoveRange(0, found.Responses.Count);
        }
    }

    /// <summary>
    /// Commits a transaction, and repeats it if the response is lost. That is safe only if the transaction merely reads, or if
    /// its own writes make its conditions fail, so that it cannot take effect twice.
    /// </summary>
    /// <returns>The response, and whether an earlier attempt may have taken effect.</returns>
    public async Task<(TxnResponse Response, bool WasRepeated)> CommitAsync(TxnRequest request, CancellationToken cancellation)
    {
        int sent = 0;
        TxnResponse response = await RepeatAsync(SendAsync, cancellation).ConfigureAwait(false);
        NoteHeader(response.Header);
        return (response, sent > 1);

        async Task<TxnResponse> SendAsync()
        {
            try
            {
                return await client.CallAsync(request, (calls, options, message) =>
                {
                    sent++;
                    return EtcdClient.StartTxn(calls, options, message);
                }, isRead: true, cancellation).ConfigureAwait(false);
            }
            catch (EtcdException error) when (error.Kind == EtcdErrorKind.LimitExceeded)
            {
                // This attempt has had no effect, so it cannot be why the conditions of the next one fail.
                sent--;
                throw;
            }
        }
    }

    /// <summary>The seconds for which a lease was granted; null if it has ended. The answer is remembered.</summary>
    public async ValueTask<long?> GrantedTtlAsync(long lease, CancellationToken cancellation)
    {
        if (_grantedTtls.TryGetValue(lease, out long? known))
        {
            return known;
        }

        if (_grantedTtls.Count == MaxKnownLeases)
        {
            _grantedTtls.Clear();
        }

        var request = new LeaseTimeToLiveRequest { ID = lease };
        LeaseTimeToLiveResponse response = await RepeatAsync(() => client.CallAsync((calls, options) =>
            new Lease.LeaseClient(calls).LeaseTimeToLiveAsync(request, options), isRead: true, cancellation), cancellation)
            .ConfigureAwait(false);
        return _grantedTtls[lease] = response is { TTL: >= 0, GrantedTTL: > 0 } ? response.GrantedTTL : null;
    }

    /// <summary>Grants a lease. If an answer is lost, a lease without keys is left over, and expires.</summary>
    public async Task<long> GrantAsync(TimeSpan ttl, CancellationToken cancellation) =>
        (await RepeatAsync(() => client.GrantLeaseAsync(ttl, 0, cancellation), cancellation).ConfigureAwait(false)).Id;

    /// <summary>Reads a range within the prefix. If the response does not fit, it lowers the request's limit.</summary>
    public async Task<RangeResponse> ReadPageAsync(RangeRequest request, CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                return await RangeAsync(request, cancellation).ConfigureAwait(false);
            }
            catch (EtcdException error) when (IsTooLarge(error) && request.Limit > 1)
            {
                request.Limit = Math.Max(1, request.Limit / ShrinkFactor);
            }
        }
    }

    /// <summary>Reads as many of the first keys as fit into one transaction and its response.</summary>
    private async Task<TxnResponse> ReadFirstAsync(IEnumerable<ByteString> keys, long revision, CancellationToken cancellation)
    {
        while (true)
        {
            var read = new TxnRequest();
            read.Success.AddRange(keys.Take(_maxReads)
                .Select(key => new RequestOp { RequestRange = new() { Key = key, Revision = revision } }));
            try
            {
                return (await CommitAsync(read, cancellation).ConfigureAwait(false)).Response;
            }
            catch (EtcdException error) when (read.Success.Count > 1 && (IsTooLarge(error)
                || error.Kind is EtcdErrorKind.TooManyOperations or EtcdErrorKind.RequestIsTooLarge))
            {
                _maxReads = read.Success.Count / 2;
            }
        }
    }

    private async Task<RangeResponse> RangeAsync(RangeRequest request, CancellationToken cancellation)
    {
        RangeResponse response = await RepeatAsync(() =>
            client.CallAsync(request, EtcdClient.StartRange, isRead: true, cancellation), cancellation).ConfigureAwait(false);
        NoteHeader(response.Header);
        return response;
    }

    private void NoteHeader(ResponseHeader header)
    {
        if ((_clusterId ??= header.ClusterId) != header.ClusterId)
        {
            throw new EtcdException(StatusCode.FailedPrecondition,
                $"the endpoints belong to different clusters, {_clusterId:x} and {header.ClusterId:x}");
        }

        LastRevision = Math.Max(LastRevision, header.Revision);
    }

    /// <summary>
    /// Repeats a call a limited number of times after a transient error, as during an election, and waits for rate limits. No
    /// transient error is repeated before the first response has set <c>_clusterId</c>, so a wrong endpoint is reported at once.
    /// </summary>
    private async Task<T> RepeatAsync<T>(Func<Task<T>> call, CancellationToken cancellation)
    {
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await client.AtAllowedRateAsync(call, cancellation).ConfigureAwait(false);
            }
            catch (EtcdException error) when (_clusterId is not null && error.IsTransient && attempt < MaxAttempts)
            {
                await Task.Delay(s_pause, client.Options.TimeProvider, cancellation).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Whether a smaller response may succeed.</summary>
    private static bool IsTooLarge(EtcdException error) =>
        error is { Code: StatusCode.ResourceExhausted, Kind: not EtcdErrorKind.LimitExceeded };
}
