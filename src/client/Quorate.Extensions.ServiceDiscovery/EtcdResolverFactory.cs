using Grpc.Net.Client.Balancer;
using Microsoft.Extensions.Logging;
using Quorate.Client;
using Quorate.Protocol.Transport;

namespace Quorate.Extensions.ServiceDiscovery;

/// <summary>
/// Creates the resolvers of gRPC channels. Disposing of the factory stops the resolvers' watches, because channels are rarely
/// disposed.
/// </summary>
internal sealed class EtcdResolverFactory(EtcdClient client, string prefix, ILogger logger) : ResolverFactory, IDisposable
{
    private readonly CancellationTokenSource _closing = new();

    public override string Name => "etcd";

    /// <exception cref="ArgumentException">The address names no service.</exception>
    public override Resolver Create(ResolverOptions options)
    {
        // Remove only the first slash, which belongs to the URL. A second leading slash is part of the service's name, and so of
        // the key in etcd.
        string path = Uri.UnescapeDataString(options.Address.AbsolutePath).TrimEnd('/');
        return path is ['/', .. string service]
            ? new EtcdResolver(client, $"{prefix}{service}/", options, logger, _closing.Token)
            : throw new ArgumentException(
                $"{UrlLogin.Hide($"{options.Address}")} names no service: write etcd:///NAME, with three slashes");
    }

    public void Dispose() => _closing.Cancel();
}
