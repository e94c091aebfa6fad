using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers;
using Quorate.Client;
using Quorate.Client.DependencyInjection;
using Quorate.Orleans.Clustering;

[assembly: RegisterProvider("Etcd", "Clustering", "Silo", typeof(EtcdProviderBuilder.Membership))]
[assembly: RegisterProvider("Etcd", "Clustering", "Client", typeof(EtcdProviderBuilder.Gateways))]
[assembly: RegisterProvider("Etcd", "Reminders", "Silo", typeof(EtcdProviderBuilder.Reminders))]

namespace Quorate.Orleans.Clustering;

/// <summary>Lets the configuration of Orleans choose etcd, with <c>"ProviderType": "Etcd"</c>.</summary>
internal static class EtcdProviderBuilder
{
    private static readonly string[] s_settings = ["ProviderType", "Prefix", "ServiceKey", "ConnectionName", "ConnectionString"];

    /// <summary>
    /// Returns the key prefix that a configuration section sets, and the service key of its client; null for the client without a
    /// key. If the section has no "ServiceKey" but a "ConnectionString" or "ConnectionName", this registers a client for it.
    /// </summary>
    /// <exception cref="InvalidOperationException">The section has an unknown setting.</exception>
    private static (string Prefix, object? ClientKey) Read(IServiceCollection services, IConfigurationSection section)
    {
        if (section.GetChildren().FirstOrDefault(each => !s_settings.Contains(each.Key, StringComparer.OrdinalIgnoreCase)
            && !each.Key.StartsWith("//", StringComparison.Ordinal)) is { } unknown)
        {
            throw new InvalidOperationException(
                $"the provider Etcd has no setting \"{unknown.Path}\"; there are {string.Join(", ", s_settings)}");
        }

        object? key = section["ServiceKey"] is { Length: > 0 } serviceKey ? serviceKey : null;
        if (key is null && section["ConnectionString"] is { Length: > 0 } address)
        {
            services.AddKeyedEtcdClient(key = new object(), _ => EtcdClientOptions.Parse(address));
        }
        else if (key is null && section["ConnectionName"] is { Length: > 0 } name)
        {
            services.AddKeyedEtcdClient(key = new object(),
                provider => provider.GetRequiredService<IConfiguration>().GetEtcdClientOptions(name));
        }

        return (section["Prefix"] ?? EtcdOrleansExtensions.DefaultPrefix, key);
    }

    internal sealed class Membership : IProviderBuilder<ISiloBuilder>
    {
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
        {
            (string prefix, object? key) = Read(builder.Services, configurationSection);
            builder.Services.Add<IMembershipTable, EtcdMembershipTable>(prefix, key);
        }
    }

    internal sealed class Gateways : IProviderBuilder<IClientBuilder>
    {
        public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection)
        {
            (string prefix, object? key) = Read(builder.Services, configurationSection);
            builder.Services.Add<global::Orleans.Messaging.IGatewayListProvider, EtcdGatewayList>(prefix, key);
        }
    }

    internal sealed class Reminders : IProviderBuilder<ISiloBuilder>
    {
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection)
        {
            (string prefix, object? key) = Read(builder.Services, configurationSection);
            builder.AddReminders().Services.Add<IReminderTable, EtcdReminderTable>(prefix, key);
        }
    }
}
