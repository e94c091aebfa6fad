using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Quorate.Client;
using Quorate.Client.DependencyInjection;
using Quorate.Client.Json;
using Quorate.Client.Telemetry;
using Quorate.Extensions.Hosting;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>
/// Registers clients from the configuration, caches, services that run on one host at a time, and service registrations.
/// </summary>
public static class EtcdHostingExtensions
{
    /// <summary>
    /// Registers one client for the whole program. Its options come from the configuration.
    /// </summary>
    /// <param name="name">The name of the connection string, or of the section with the options.</param>
    /// <param name="configure">Changes the options after they were read.</param>
    public static IServiceCollection AddEtcdClient(this IServiceCollection services, string name,
        Func<EtcdClientOptions, EtcdClientOptions>? configure = null) =>
        services.AddEtcdClient(provider => Read(provider, name, configure));

    /// <summary>
    /// Registers one of several clients. Services get it with <c>[FromKeyedServices(name)]</c>. Its options come from the
    /// connection string or the section with the same name.
    /// </summary>
    public static IServiceCollection AddKeyedEtcdClient(this IServiceCollection services, string name) =>
        services.AddKeyedEtcdClient(name, provider => Read(provider, name, null));

    /// <summary>
    /// Registers an <see cref="EtcdCache{T}"/> of the JSON values under a prefix. The host reads them when it starts, before the
    /// hosted services that are added later, and fails to start if it cannot. A value that does not parse is logged and makes the
    /// health check degraded, and its key keeps its last valid value.
    /// </summary>
    /// <exception cref="InvalidOperationException">There already is a cache of this type with the same service key.</exception>
    public static IServiceCollection AddEtcdCache<T>(this IServiceCollection services, string prefix, JsonTypeInfo<T> type,
        Action<EtcdCacheOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        ArgumentNullException.ThrowIfNull(type);
        var options = new EtcdCacheOptions();
        configure?.Invoke(options);
        if (services.Any(each => each.ServiceType == typeof(EtcdCache<T>) && Equals(each.ServiceKey, options.ServiceKey)))
        {
            throw new InvalidOperationException($"there already is a cache of {typeof(T).Name}; give this one a ServiceKey");
        }

        // The hosted service is registered apart from what users inject, so that a test can replace the latter.
        object own = new();
        HostedCache<T> Find(IServiceProvider provider) => provider.GetRequiredKeyedService<HostedCache<T>>(own);
        return services
            .AddKeyedSingleton(own, (provider, _) => new HostedCache<T>(Client(provider, options.Client), prefix, type,
                options.Optional, new NonThrowingLogger(provider.GetRequiredService<ILogger<EtcdCache>>()),
                provider.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? CancellationToken.None))
            .AddKeyedSingleton<EtcdCache<T>>(options.ServiceKey, (provider, _) => Find(provider))
            .AddKeyedSingleton<IClusterCopy>(options.Client, (provider, _) => Find(provider))
            .AddSingleton<IHostedService>(Find);
    }

    /// <inheritdoc cref="AddEtcdCache{T}(IServiceCollection, string, JsonTypeInfo{T}, Action{EtcdCacheOptions}?)"/>
    [RequiresUnreferencedCode(EtcdJson.NeedsReflection), RequiresDynamicCode(EtcdJson.NeedsReflection)]
    public static IServiceCollection AddEtcdCache<T>(this IServiceCollection services, string prefix,
        Action<EtcdCacheOptions>? configure = null) => services.AddEtcdCache(prefix, EtcdJson.TypeOf<T>(null), configure);

    /// <inheritdoc cref="AddEtcdCache{T}(IServiceCollection, string, JsonTypeInfo{T}, Action{EtcdCacheOptions}?)"/>
    [RequiresUnreferencedCode(EtcdJson.NeedsReflection), RequiresDynamicCode(EtcdJson.NeedsReflection)]
    public static IServiceCollection AddEtcdCache<T>(this IServiceCollection services, string prefix, JsonSerializerOptions json,
        Action<EtcdCacheOptions>? configure = null) => services.AddEtcdCache(prefix, EtcdJson.TypeOf<T>(json), configure);

    /// <summary>
    /// Runs a hosted service on one host at a time. The service is created and started when this host wins the election, and
    /// stopped when the host may have lost the leadership. If the host wins again later, a new instance is created. If the
    /// service fails with an <c>EtcdException</c> or a cancellation, the host logs that, resigns and becomes a candidate again,
    /// so no error of the cluster stops the host. Any other exception during the leadership counts as the failure of a
    /// <c>BackgroundService</c>, which by default stops the host.
    /// </summary>
    /// <typeparam name="TWorker">
    /// The service. It does not have to be registered. Its scoped services are disposed when the leadership ends. Its constructor
    /// can take the <see cref="Leadership"/>, to make its writes depend on <see cref="Leadership.IsHeld"/>.
    /// </typeparam>
    /// <param name="name">The name of the election. The hosts that use the same name elect one of them.</param>
    public static IServiceCollection AddLeaderElected<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TWorker>(
        this IServiceCollection services, string name, Action<LeaderElectedOptions>? configure = null)
        where TWorker : class, IHostedService
    {
        var options = new LeaderElectedOptions();
        configure?.Invoke(options);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.Ttl, TimeSpan.Zero);
        services.TryAddSingleton<LeaseRevokeTimeout>();
        return services.AddSingleton<IHostedService>(provider => new LeaderElectedService<TWorker>(provider,
            Client(provider, options.Client), name, options, provider.GetRequiredService<ILogger<TWorker>>()));
    }

    /// <summary>
    /// Publishes the URL of a service while this host runs, at the key <c>services/NAME/HOST:PORT</c>. The key is put when the
    /// host has started, and again if an outage removed it. It is deleted as soon as the host begins to stop.
    /// </summary>
    /// <param name="name">The name of the service. All hosts that offer the service use the same name.</param>
    /// <param name="url">The URL at which other hosts reach the service.</param>
    public static IServiceCollection AddEtcdRegistration(this IServiceCollection services, string name, string url,
        Action<EtcdRegistrationOptions>? configure = null) => services.AddEtcdRegistration(name, _ => url, configure);

    /// <summary>
    /// Publishes the URL of a service while this host runs. Use this overload if the URL is known only after the host has
    /// started, for example because the system chooses the port.
    /// </summary>
    public static IServiceCollection AddEtcdRegistration(this IServiceCollection services, string name,
        Func<IServiceProvider, string> url, Action<EtcdRegistrationOptions>? configure = null)
    {
        var options = new EtcdRegistrationOptions();
        configure?.Invoke(options);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.Ttl, TimeSpan.Zero);
        services.TryAddSingleton<LeaseRevokeTimeout>();
        return services.AddSingleton<IHostedService>(provider => new RegistrationService(Client(provider, options.Client), name,
            () => url(provider), provider.GetRequiredService<LeaseRevokeTimeout>(), options,
            provider.GetRequiredService<ILogger<RegistrationService>>()));
    }

    private static EtcdClient Client(IServiceProvider provider, string? key) =>
        key is null ? provider.GetRequiredService<EtcdClient>() : provider.GetRequiredKeyedService<EtcdClient>(key);

    private static EtcdClientOptions Read(IServiceProvider provider, string name,
        Func<EtcdClientOptions, EtcdClientOptions>? configure)
    {
        EtcdClientOptions options = provider.GetRequiredService<IConfiguration>().GetEtcdClientOptions(name);
        return configure?.Invoke(options) ?? options;
    }
}
