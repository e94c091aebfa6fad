using Grpc.Net.Client.Balancer;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.ServiceDiscovery;
using Quorate.Client;
using Quorate.Extensions.ServiceDiscovery;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Adds etcd as a provider of service discovery.</summary>
public static class EtcdServiceDiscoveryExtensions
{
    /// <summary>
    /// Lets service discovery find the hosts at <c>services/NAME/ANYTHING</c>, whose values are URLs or the JSON of the resolver
    /// in etcd's Go client. It uses the registered <see cref="EtcdClient"/>. For names without such keys, service discovery asks
    /// its other providers.
    /// </summary>
    /// <param name="prefix">The prefix of the keys of all services.</param>
    public static IServiceCollection AddEtcdServiceEndpointProvider(this IServiceCollection services,
        string prefix = "services/") =>
        services.AddSingleton(provider => new ServiceDirectory(provider.GetRequiredService<EtcdClient>(), prefix,
                provider.GetRequiredService<ILogger<ServiceDirectory>>()))
            .AddSingleton<IServiceEndpointProviderFactory, EtcdServiceEndpointProviderFactory>();

    /// <summary>
    /// Lets gRPC channels resolve <c>etcd:///NAME</c> to the hosts under <c>services/NAME/</c>. It uses the registered
    /// <see cref="EtcdClient"/>. A channel finds the resolver through its <c>GrpcChannelOptions.ServiceProvider</c>.
    /// </summary>
    /// <param name="prefix">
    /// The prefix of the keys of all services. If it is empty, <c>etcd:///NAME</c> refers to the keys under <c>NAME/</c>, as in
    /// etcd's Go client.
    /// </param>
    public static IServiceCollection AddEtcdGrpcResolver(this IServiceCollection services, string prefix = "services/") =>
        services.AddLogging().AddSingleton<ResolverFactory>(provider => new EtcdResolverFactory(
            provider.GetRequiredService<EtcdClient>(), prefix, provider.GetRequiredService<ILogger<EtcdResolver>>()));
}
