using Microsoft.Extensions.DependencyInjection;
using Orleans.Messaging;

namespace Quorate.Orleans.Clustering;

/// <summary>Configures Orleans to use etcd. The methods need a registered <see cref="Client.EtcdClient"/>.</summary>
public static class EtcdOrleansExtensions
{
    /// <summary>Stores the membership of the silos in etcd.</summary>
    /// <param name="prefix">The prefix of all keys.</param>
    public static ISiloBuilder UseEtcdClustering(this ISiloBuilder builder, string prefix = "orleans/") =>
        builder.ConfigureServices(services => services.AddSingleton<IMembershipTable>(provider =>
            ActivatorUtilities.CreateInstance<EtcdMembershipTable>(provider, prefix)));

    /// <summary>Lets an Orleans client find the silos in etcd.</summary>
    /// <param name="prefix">The prefix that the silos use.</param>
    public static IClientBuilder UseEtcdClustering(this IClientBuilder builder, string prefix = "orleans/") =>
        builder.ConfigureServices(services => services.AddSingleton<IGatewayListProvider>(provider =>
            ActivatorUtilities.CreateInstance<EtcdGatewayList>(provider, prefix)));

    /// <summary>Stores reminders in etcd.</summary>
    /// <param name="prefix">The prefix of all keys.</param>
    public static ISiloBuilder UseEtcdReminders(this ISiloBuilder builder, string prefix = "orleans/") =>
        builder.AddReminders().ConfigureServices(services => services.AddSingleton<IReminderTable>(provider =>
            ActivatorUtilities.CreateInstance<EtcdReminderTable>(provider, prefix)));
}
