using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace Quorate.Client.DependencyInjection;

/// <summary>Registers clients and health checks.</summary>
public static class EtcdClientServices
{
    /// <summary>
    /// Registers one client for the whole program. It is created when it is first requested, and disposed with the program.
    /// </summary>
    public static IServiceCollection AddEtcdClient(this IServiceCollection services, EtcdClientOptions options) =>
        services.AddEtcdClient(_ => options);

    /// <summary>Registers one client whose options depend on other services, such as the configuration.</summary>
    public static IServiceCollection AddEtcdClient(this IServiceCollection services,
        Func<IServiceProvider, EtcdClientOptions> options) =>
        services.AddSingleton(provider => Create(provider, options(provider)));

    /// <summary>Registers one of several clients. Services get it with <c>[FromKeyedServices(key)]</c>.</summary>
    public static IServiceCollection AddKeyedEtcdClient(this IServiceCollection services, object key,
        Func<IServiceProvider, EtcdClientOptions> options) =>
        services.AddKeyedSingleton(key, (provider, _) => Create(provider, options(provider)));

    /// <summary>
    /// Adds a health check that reads a key with the registered client. It is degraded while a registered cache of that client,
    /// or settings from etcd, are not current or have a value that does not parse. For a keyed client, only settings that share
    /// an endpoint with it count.
    /// </summary>
    /// <param name="key">The key of the client among several registered clients; null for the client without a key.</param>
    /// <param name="failureStatus">
    /// The result while the cluster does not answer; null for unhealthy. A lost quorum gives it to all hosts at once.
    /// </param>
    public static IHealthChecksBuilder AddEtcd(this IHealthChecksBuilder checks, string name = "etcd", object? key = null,
        HealthStatus? failureStatus = null, IEnumerable<string>? tags = null) =>
        checks.Add(new HealthCheckRegistration(name, provider => CreateCheck(provider, key), failureStatus, tags));

    private static EtcdHealthCheck CreateCheck(IServiceProvider provider, object? key)
    {
        IEnumerable<IClusterCopy> settings = SettingsIn(provider.GetService<IConfiguration>());
        if (key is null)
        {
            return new(provider.GetRequiredService<EtcdClient>())
            {
                Copies = [.. provider.GetServices<IClusterCopy>(), .. settings],
            };
        }

        // Settings have a client of their own, without a key, so only the addresses tell where they belong.
        EtcdClient client = provider.GetRequiredKeyedService<EtcdClient>(key);
        settings = settings.Where(each => AddressesOf(each.ClientOptions).Intersect(AddressesOf(client.Options)).Any());
        return new(client) { Copies = [.. provider.GetKeyedServices<IClusterCopy>(key), .. settings] };
    }

    private static IEnumerable<string> AddressesOf(EtcdClientOptions options) =>
        options.DiscoveryDomain is { } domain ? [domain] : options.Endpoints;

    private static IEnumerable<IClusterCopy> SettingsIn(IConfiguration? configuration) =>
        ((configuration as IConfigurationRoot)?.Providers ?? []).SelectMany(source => source switch
        {
            IClusterCopy settings => [settings],
            ChainedConfigurationProvider chained => SettingsIn(chained.Configuration),
            _ => [],
        });

    /// <summary>
    /// Creates a client. If the options still have the default logger factory, the client gets the program's instead.
    /// </summary>
    private static EtcdClient Create(IServiceProvider provider, EtcdClientOptions options) =>
        new(options.LoggerFactory == new EtcdClientOptions().LoggerFactory && provider.GetService<ILoggerFactory>() is { } logging
            ? options with { LoggerFactory = logging } : options);
}
