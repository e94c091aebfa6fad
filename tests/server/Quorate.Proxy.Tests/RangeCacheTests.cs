using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Proxy.Api;
using Quorate.Proxy.Metrics;

namespace Quorate.Proxy.Tests;

/// <summary>Expiry and size limit of the range responses that the proxy caches.</summary>
public sealed class RangeCacheTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly ProxyMetrics _metrics = new();
    private readonly Accounts _accounts = new(FairScheduler.Shared, new MemoryBudget(80_000_000, new FakeTimeProvider()));

    [Fact]
    public void Cached_responses_expire_even_without_further_requests()
    {
        using var cache = new RangeCache(_metrics, _accounts.Create(), _time);
        Add(cache, "a", 10);
        _time.Advance(TimeSpan.FromSeconds(6));
        Add(cache, "b", 10);
        Assert.Equal(2, CachedCount);
        _time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal(1, CachedCount);
        Assert.Null(cache.Find("", Request("a")));
        Assert.NotNull(cache.Find("", Request("b")));
        _time.Advance(TimeSpan.FromSeconds(6));
        Assert.Equal(0, CachedCount);
    }

    [Fact]
    public void The_range_cache_evicts_its_oldest_responses_when_it_exceeds_its_share_of_the_memory_budget()
    {
        using var cache = new RangeCache(_metrics, _accounts.Create(), _time);
        for (int number = 0; number < 100; number++)
        {
            Add(cache, $"k{number}", 1_000_000);
        }

        Assert.Equal(9, CachedCount);
        Assert.InRange(_accounts.Budget.Used, 8_900_000, 9_100_000);
        Assert.NotNull(cache.Find("", Request("k99")));
        Assert.Null(cache.Find("", Request("k0")));
    }

    [Fact]
    public void A_response_that_is_too_large_for_the_cache_still_supersedes_the_cached_one()
    {
        using var cache = new RangeCache(_metrics, _accounts.Create(), _time);
        Add(cache, "a", 10);
        Add(cache, "a", 20_000_000);
        Assert.Null(cache.Find("", Request("a")));
    }

    [Fact]
    public void The_range_cache_takes_no_memory_from_calls()
    {
        using var cache = new RangeCache(_metrics, _accounts.Create(), _time);
        Add(cache, "a", 1_000_000);

        Assert.Equal((1, 0), (CachedCount, _accounts.Budget.Calls.Used));
    }

    private double CachedCount => _metrics.CacheKeys.Value;

    private static void Add(RangeCache cache, string key, int size) => cache.Add("", Request(key),
        new RangeResponse { Kvs = { new KeyValue { Value = ByteString.CopyFrom(new byte[size]) } } }, cache.Mark);

    private static RangeRequest Request(string key) => new() { Key = ByteString.CopyFromUtf8(key) };
}
