using Quorate.CommandLine;
using Quorate.Proxy.Commands;

namespace Quorate.Proxy.Hosting;

/// <summary>The flags of "etcd grpc-proxy start".</summary>
internal sealed class GrpcProxyOptions(FlagSet flags)
{
    public string AdvertisedUrl { get; } = flags.Declare(Flag.Address("advertise-client-url", "127.0.0.1:23790",
        "address of this proxy that is registered and shown in the member list"));

    public string ResolverPrefix { get; } = flags.Declare(Flag.Text("resolver-prefix", "",
        "key prefix under which the proxy registers its address in etcd; requires --resolver-ttl"));

    public long ResolverTtlSeconds { get; } = flags.Declare(Flag.Seconds("resolver-ttl", 0,
        "TTL in seconds of the lease of the proxy's registration; requires --resolver-prefix"));

    public string Namespace { get; } = flags.Declare(Flag.Text("namespace", "",
        "prefix that is added to all keys in requests and removed from them in responses"));

    public bool ServesDiagnostics { get; } = flags.Declare(Flag.Boolean("enable-pprof",
        "serve diagnostic pages about the process under /debug/pprof/"));

    public string LeasingPrefix { get; } = flags.Declare(Flag.Text("experimental-leasing-prefix", "",
        "not supported; the proxy refuses to start if it is set"));

    public bool LogsCalls { get; } = flags.Declare(Flag.Boolean("experimental-enable-grpc-logging",
        "log the start and the end of each gRPC call"));

    public bool LogsDebug { get; } = flags.Declare(Flag.Boolean("debug", "enable debug-level logging"));

    public ListenOptions Listen { get; } = new(flags);

    public UpstreamFlags Upstream { get; } = new(flags);

    public DiscoveryOptions Discovery { get; } = new(flags);
}
