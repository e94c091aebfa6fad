using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.TestingHost;

namespace Quorate.Orleans.Clustering.Tests;

/// <summary>The membership table and the reminder table of Orleans, stored in etcd.</summary>
public sealed class ClusteringTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    /// <summary>Static, because Orleans' test host creates the configurators and cannot pass them arguments.</summary>
    private static EtcdClient? s_client;

    [Fact]
    public async Task The_membership_table_records_silos_that_join_stop_and_crash()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        s_client = etcd.Client;
        var builder = new TestClusterBuilder(2) { Options = { UseTestClusterMembership = false } };
        builder.AddSiloBuilderConfigurator<Silo>().AddClientBuilderConfigurator<Caller>();
        await using TestCluster cluster = builder.Build();
        await cluster.DeployAsync();
        ICounterGrain counter = cluster.Client.GetGrain<ICounterGrain>("one");
        Assert.Equal(1, await counter.IncrementAsync());
        var table = new EtcdMembershipTable(etcd.Client, Options.Create(
            new ClusterOptions { ClusterId = cluster.Options.ClusterId }), "orleans/");
        await Eventually.HoldsAsync(async () => Count(await table.ReadAllAsync(), SiloStatus.Active) == 2);

        SiloHandle third = await cluster.StartAdditionalSiloAsync();
        await Eventually.HoldsAsync(async () => Count(await table.ReadAllAsync(), SiloStatus.Active) == 3);
        await cluster.StopSiloAsync(third);
        await Eventually.HoldsAsync(async () => Count(await table.ReadAllAsync(), SiloStatus.Dead) == 1);

        // A killed silo does not update the membership table, so the remaining silo must detect the failure.
        await cluster.KillSiloAsync(cluster.SecondarySilos[0]);
        await Eventually.HoldsAsync(async () => Count(await table.ReadAllAsync(), SiloStatus.Dead) == 2);
        Assert.InRange(await counter.IncrementAsync(), 1, 2);

        await counter.RemindAsync();
        await Eventually.HoldsAsync(async () => await counter.GetReminderCountAsync() > 0);
        await table.CleanupDefunctSiloEntriesAsync(DateTimeOffset.UtcNow.AddMinutes(1));
        Assert.Single((await table.ReadAllAsync()).Members);
    }

    [Fact]
    public async Task The_Orleans_membership_table_rejects_a_write_that_carries_an_outdated_TableVersion()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        var table = new EtcdMembershipTable(etcd.Client, Options.Create(new ClusterOptions { ClusterId = "c" }), "orleans/");
        await table.InitializeMembershipTableAsync(true);
        TableVersion first = (await table.ReadAllAsync()).Version;
        MembershipEntry one = Entry(1), two = Entry(2);
        Assert.True(await table.InsertRowAsync(one, first.Next()));
        Assert.False(await table.InsertRowAsync(two, first.Next()));
        MembershipTableData now = await table.ReadAllAsync();
        Assert.Equal(1, now.Version.Version);
        Assert.False(await table.InsertRowAsync(one, now.Version.Next()));
        one.AddSuspector(two.SiloAddress, new DateTime(2030, 1, 2, 3, 4, 5, DateTimeKind.Utc));
        one.Status = SiloStatus.Active;
        Assert.True(await table.UpdateRowAsync(one, now.TryGet(one.SiloAddress)!.Item2, now.Version.Next()));
        one.IAmAliveTime = new DateTime(2031, 1, 2, 3, 4, 5, DateTimeKind.Utc);
        await table.UpdateIAmAliveAsync(one);
        (MembershipEntry read, _) = (await table.ReadRowAsync(one.SiloAddress)).TryGet(one.SiloAddress)!;
        Assert.Equal(one.ToFullString(), read.ToFullString());
        Assert.Equal(2, (await table.ReadRowAsync(one.SiloAddress)).Version.Version);
        await table.DeleteMembershipTableEntriesAsync("c");
        Assert.Equal(0, await etcd.Client.CountAsync(KeyRange.All));
    }

    [Fact]
    public async Task Orleans_reminders_can_be_read_by_grain_id_and_by_a_range_of_grain_hash_codes()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        var table = new EtcdReminderTable(etcd.Client, Options.Create(new ClusterOptions { ServiceId = "s" }), "orleans/");
        GrainId[] grains = [.. Enumerable.Range(0, 20).Select(number => GrainId.Create("counter", $"a/{number}"))];
        foreach (GrainId grain in grains)
        {
            await table.UpsertRow(new ReminderEntry
            {
                GrainId = grain,
                ReminderName = "wake up",
                Period = s_limit,
                StartAt = DateTime.UtcNow
            });
        }

        uint[] hashes = [.. grains.Select(grain => grain.GetUniformHashCode()).Order()];
        uint[] inside = Hashes(await table.ReadRows(hashes[2], hashes[7])),
            around = Hashes(await table.ReadRows(hashes[7], hashes[2])),
            all = Hashes(await table.ReadRows(0, 0));
        Assert.Equal(hashes[3..8], inside);
        Assert.Equal([.. hashes[..3], .. hashes[8..]], around);
        Assert.Equal(hashes, all);
        ReminderEntry one = Assert.Single((await table.ReadRows(grains[0])).Reminders);
        Assert.Equal(("wake up", s_limit), (one.ReminderName, one.Period));
        Assert.False(await table.RemoveRow(grains[0], "wake up", "1"));
        Assert.True(await table.RemoveRow(grains[0], "wake up", one.ETag!));
        Assert.Null(await table.ReadRow(grains[0], "wake up"));
    }

    /// <summary>
    /// In Orleans' interfaces, methods with a cancellation token have default implementations. On cancellation, those stop
    /// waiting but leave the request running.
    /// </summary>
    [Theory]
    [InlineData(typeof(EtcdMembershipTable), typeof(IMembershipTable))]
    [InlineData(typeof(EtcdGatewayList), typeof(global::Orleans.Messaging.IGatewayListProvider))]
    [InlineData(typeof(EtcdReminderTable), typeof(IReminderTable))]
    public void Quorates_Orleans_providers_do_not_rely_on_default_interface_methods(Type store, Type contract) =>
        Assert.Empty(store.GetInterfaceMap(contract).TargetMethods.Where(method => method.DeclaringType != store)
            .Select(method => method.Name).Except(["StartAsync", "StopAsync", "Init"]));

    [Fact]
    public void The_public_API_of_the_Orleans_package_matches_the_checked_in_API_listing() =>
        PublicApi.IsUnchanged("Quorate.Orleans.Clustering", typeof(EtcdOrleansExtensions));

    private static uint[] Hashes(ReminderTableData data) =>
        [.. data.Reminders.Select(each => each.GrainId.GetUniformHashCode()).Order()];

    private static int Count(MembershipTableData table, SiloStatus status) =>
        table.Members.Count(row => row.Item1.Status == status);

    private static MembershipEntry Entry(int generation) => new()
    {
        SiloAddress = SiloAddress.New(System.Net.IPAddress.Loopback, 11111, generation),
        HostName = "host",
        SiloName = $"silo{generation}",
        Status = SiloStatus.Joining,
        ProxyPort = 30000,
        StartTime = new DateTime(2030, 1, 1, 0, 0, 0, DateTimeKind.Utc),
        IAmAliveTime = new DateTime(2030, 1, 1, 0, 0, 0, DateTimeKind.Utc),
    };

    private sealed class Silo : ISiloConfigurator
    {
        public void Configure(ISiloBuilder siloBuilder)
        {
            siloBuilder.Services.AddSingleton(s_client!);
            siloBuilder.UseEtcdClustering().UseEtcdReminders();
            siloBuilder.Services.Configure<ClusterMembershipOptions>(options =>
            {
                options.ProbeTimeout = TimeSpan.FromMilliseconds(500);
                options.NumMissedProbesLimit = 2;
                options.NumVotesForDeathDeclaration = 1;
                options.TableRefreshTimeout = TimeSpan.FromSeconds(1);
            });
        }
    }

    private sealed class Caller : IClientBuilderConfigurator
    {
        public void Configure(Microsoft.Extensions.Configuration.IConfiguration configuration, IClientBuilder clientBuilder)
        {
            clientBuilder.Services.AddSingleton(s_client!);
            clientBuilder.UseEtcdClustering();
        }
    }
}
