using Microsoft.Extensions.DependencyInjection;
using Orleans.Messaging;
using Quorate.Client;

namespace Quorate.Orleans.Clustering;

/// <summary>Configures Orleans to use etcd. The methods need a registered <see cref="EtcdClient"/>.</summary>
public static class EtcdOrleansExtensions
{
    internal const string DefaultPrefix = "orleans/";

    /// <summary>Stores the membership of the silos in etcd.</summary>
    /// <param name="prefix">The prefix of all keys.</param>
    public static ISiloBuilder UseEtcdClustering(this ISiloBuilder builder, string prefix = DefaultPrefix) =>
        builder.ConfigureServices(services => services.Add<IMembershipTable, EtcdMembershipTable>(prefix));

    /// <summary>Lets an Orleans client find the silos in etcd.</summary>
    /// <param name="prefix">The prefix that the silos use.</param>
    public static IClientBuilder UseEtcdClustering(this IClientBuilder builder, string prefix = DefaultPrefix) =>
        builder.ConfigureServices(services => services.Add<IGatewayListProvider, EtcdGatewayList>(prefix));

    /// <summary>Stores reminders in etcd.</summary>
    /// <param name="prefix">The prefix of all keys.</param>
    public static ISiloBuilder UseEtcdReminders(this ISiloBuilder builder, string prefix = DefaultPrefix) =>
        builder.AddReminders().ConfigureServices(services => services.Add<IReminderTable, EtcdReminderTable>(prefix));

    /// <param name="clientKey">
    /// The service key under which the client is registered for dependency injection; null for the client without a key.
    /// </param>
    internal static void Add<TService, TStore>(this IServiceCollection services, string prefix, object? clientKey = null)
        where TService : class
        where TStore : TService =>
        services.AddSingleton<TService>(provider => ActivatorUtilities.CreateInstance<TStore>(provider, prefix, clientKey is null
            ? provider.GetRequiredService<EtcdClient>()
            : provider.GetRequiredKeyedService<EtcdClient>(clientKey)));
}
