using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Proxy.Api;
using Quorate.Proxy.Metrics;

namespace Quorate.Proxy.Tests;

/// <summary>What the cache of the proxy keeps, and for how long.</summary>
public sealed class RangeCacheTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly ProxyMetrics _metrics = new();

    [Fact]
    public void Answers_are_let_go_when_they_are_too_old_though_nobody_asks()
    {
        using var cache = new RangeCache(_metrics, _time);
        Add(cache, "a", 10);
        _time.Advance(TimeSpan.FromSeconds(6));
        Add(cache, "b", 10);
        Assert.Equal(2, Kept);
        _time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal(1, Kept);
        Assert.Null(cache.Find("", Request("a")));
        Assert.NotNull(cache.Find("", Request("b")));
        _time.Advance(TimeSpan.FromSeconds(6));
        Assert.Equal(0, Kept);
    }

    [Fact]
    public void All_answers_together_have_a_limit_in_bytes()
    {
        using var cache = new RangeCache(_metrics, _time);
        for (int number = 0; number < 100; number++)
        {
            Add(cache, $"k{number}", 1_000_000);
        }

        Assert.Equal(67, Kept);
        Assert.NotNull(cache.Find("", Request("k99")));
        Assert.Null(cache.Find("", Request("k0")));
    }

    private double Kept => _metrics.CacheKeys.Value;

    private static void Add(RangeCache cache, string key, int size) => cache.Add("", Request(key),
        new RangeResponse { Kvs = { new KeyValue { Value = ByteString.CopyFrom(new byte[size]) } } }, cache.Mark);

    private static RangeRequest Request(string key) => new() { Key = ByteString.CopyFromUtf8(key) };
}
