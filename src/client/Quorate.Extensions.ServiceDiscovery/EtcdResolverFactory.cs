using Grpc.Net.Client.Balancer;
using Microsoft.Extensions.Logging;
using Quorate.Client;

namespace Quorate.Extensions.ServiceDiscovery;

/// <summary>Creates the resolvers of gRPC channels. They end with the factory, because channels are rarely disposed.</summary>
internal sealed class EtcdResolverFactory(EtcdClient client, string prefix, ILogger logger) : ResolverFactory, IDisposable
{
    private readonly CancellationTokenSource _closing = new();

    public override string Name => "etcd";

    /// <exception cref="ArgumentException">The address names no service.</exception>
    public override Resolver Create(ResolverOptions options)
    {
        // Remove only the first slash, which belongs to the URL. A second one is part of the key.
        string path = Uri.UnescapeDataString(options.Address.AbsolutePath).TrimEnd('/');
        return path is ['/', .. string service]
            ? new EtcdResolver(client, $"{prefix}{service}/", options, logger, _closing.Token)
            : throw new ArgumentException($"{options.Address} names no service: write etcd:///NAME, with three slashes");
    }

    public void Dispose() => _closing.Cancel();
}
