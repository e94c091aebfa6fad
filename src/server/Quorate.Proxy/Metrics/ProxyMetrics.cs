using Quorate.Diagnostics.Metrics;

namespace Quorate.Proxy.Metrics;

/// <summary>The proxy's own metrics (spec 06 §15).</summary>
internal sealed class ProxyMetrics
{
    public ProxyMetrics()
    {
        Registry = new MetricRegistry();
        CacheHits = Registry.Gauge("etcd_grpc_proxy_cache_hits_total", "Total number of cache hits");
        CacheMisses = Registry.Gauge("etcd_grpc_proxy_cache_misses_total", "Total number of cache misses");
        CacheKeys = Registry.Gauge("etcd_grpc_proxy_cache_keys_total", "Total number of keys/ranges cached");
        Watchers = Registry.Gauge("etcd_grpc_proxy_watchers_coalescing_total", "Total number of current watchers coalescing");
        Events = Registry.Counter("etcd_grpc_proxy_events_coalescing_total", "Total number of events coalescing");
        ProcessMetrics.Register(Registry);
    }

    public MetricRegistry Registry { get; }

    public Gauge CacheHits { get; }

    public Gauge CacheMisses { get; }

    public Gauge CacheKeys { get; }

    /// <summary>
    /// The number of watchers that get their events from a shared watch at a member, instead of a watch of their own.
    /// </summary>
    public Gauge Watchers { get; }

    /// <summary>
    /// The events that sharing has saved the members from sending: each event counts once for every watcher after the first.
    /// </summary>
    public Counter Events { get; }
}
