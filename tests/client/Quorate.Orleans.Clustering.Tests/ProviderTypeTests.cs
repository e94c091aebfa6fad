using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Quorate.Orleans.Clustering.Tests;

/// <summary>Tests selecting etcd as the Orleans provider through the ProviderType configuration setting.</summary>
public sealed class ProviderTypeTests
{
    /// <summary>Covers the providers for silo clustering, client clustering and reminders.</summary>
    [Fact]
    public async Task Each_Orleans_provider_reads_its_own_etcd_configuration_section()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        HostApplicationBuilder server = Builder($"ConnectionStrings:main={etcd.Endpoints[0]}",
            "Orleans:Clustering:ConnectionName=main", "Orleans:Clustering:Prefix=members/",
            "Orleans:Reminders:ProviderType=Etcd", "Orleans:Reminders:ServiceKey=own");
        server.Services.AddKeyedSingleton("own", etcd.Client.InNamespace("own/"));
        SiloPorts.Choose(server);
        using IHost silo = server.UseOrleans().Build();
        await silo.StartAsync();
        using IHost caller = Builder($"Orleans:Clustering:ConnectionString={etcd.Endpoints[0]}",
            "Orleans:Clustering:Prefix=members/").UseOrleansClient().Build();
        await caller.StartAsync();
        await caller.Services.GetRequiredService<IClusterClient>().GetGrain<ICounterGrain>("one").RemindAsync();
        Assert.Equal(1, await etcd.Client.CountAsync(KeyRange.Prefix("members/default/membership/silos/")));
        Assert.Equal(1, await etcd.Client.CountAsync(KeyRange.Prefix("own/orleans/default/reminders/")));
        await caller.StopAsync();
        await silo.StopAsync();
    }

    [Fact]
    public void An_unknown_setting_in_the_Orleans_clustering_section_is_rejected() =>
        Assert.Contains("no setting \"Orleans:Clustering:Url\"",
            Assert.Throws<InvalidOperationException>(() => Builder("Orleans:Clustering:Url=http://a:1").UseOrleans()).Message);

    private static HostApplicationBuilder Builder(params string[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddCommandLine(["Orleans:Clustering:ProviderType=Etcd", .. settings]);
        return builder;
    }
}
