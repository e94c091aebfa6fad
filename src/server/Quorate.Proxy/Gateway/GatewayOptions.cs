using Quorate.CommandLine;
using Quorate.Proxy.Commands;

namespace Quorate.Proxy.Gateway;

/// <summary>The flags of "etcd gateway start".</summary>
internal sealed class GatewayOptions(FlagSet flags)
{
    public string ListenAddress { get; } = flags.Declare(Flag.Address("listen-addr", "127.0.0.1:23790",
        "host:port on which to listen for client connections"));

    /// <summary>The endpoints of --endpoints, or else those of the profile.</summary>
    public IReadOnlyList<string> Endpoints { get => Following.EndpointProfile?.Endpoints ?? field; } = flags.Declare(
        Flag.List("endpoints", "127.0.0.1:2379", "comma-separated host:port addresses of the etcd members"));

    public TimeSpan RetryDelay { get; } = flags.Declare(Flag.Duration("retry-delay", "1m0s",
        "interval between attempts to reconnect to an unreachable member, which until then is tried last"));

    public FollowingOptions Following { get; } = new(flags);

    public DiscoveryOptions Discovery { get; } = new(flags);
}
