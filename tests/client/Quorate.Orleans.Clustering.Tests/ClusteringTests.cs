using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.TestingHost;
using Quorate.Client;
using Quorate.Client.Tests;
using Quorate.Testing;

namespace Quorate.Orleans.Clustering.Tests;

/// <summary>Silos that join, leave and are killed, with nothing in common but the cluster.</summary>
public sealed class ClusteringTests
{
    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(60);

    /// <summary>The host of the tests makes its configurators by itself.</summary>
    private static EtcdClient? s_client;

    [Fact]
    public async Task Silos_join_leave_and_are_missed()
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
        await HoldsAsync(async () => Count(await table.ReadAll(), SiloStatus.Active) == 2);

        SiloHandle third = await cluster.StartAdditionalSiloAsync();
        await HoldsAsync(async () => Count(await table.ReadAll(), SiloStatus.Active) == 3);
        await cluster.StopSiloAsync(third);
        await HoldsAsync(async () => Count(await table.ReadAll(), SiloStatus.Dead) == 1);

        // Nobody says that this one is gone: the other one has to find out.
        await cluster.KillSiloAsync(cluster.SecondarySilos[0]);
        await HoldsAsync(async () => Count(await table.ReadAll(), SiloStatus.Dead) == 2);
        Assert.InRange(await counter.IncrementAsync(), 1, 2);

        await counter.RemindAsync();
        await HoldsAsync(async () => await counter.GetWakesAsync() > 0);
        await table.CleanupDefunctSiloEntries(DateTimeOffset.UtcNow.AddMinutes(1));
        Assert.Single((await table.ReadAll()).Members);
    }

    [Fact]
    public async Task A_change_by_an_old_view_is_refused()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        var table = new EtcdMembershipTable(etcd.Client, Options.Create(new ClusterOptions { ClusterId = "c" }), "orleans/");
        await table.InitializeMembershipTable(true);
        TableVersion first = (await table.ReadAll()).Version;
        MembershipEntry one = Entry(1), two = Entry(2);
        Assert.True(await table.InsertRow(one, first.Next()));
        Assert.False(await table.InsertRow(two, first.Next()));
        MembershipTableData now = await table.ReadAll();
        Assert.Equal(1, now.Version.Version);
        Assert.False(await table.InsertRow(one, now.Version.Next()));
        one.AddSuspector(two.SiloAddress, new DateTime(2030, 1, 2, 3, 4, 5, DateTimeKind.Utc));
        one.Status = SiloStatus.Active;
        Assert.True(await table.UpdateRow(one, now.TryGet(one.SiloAddress)!.Item2, now.Version.Next()));
        one.IAmAliveTime = new DateTime(2031, 1, 2, 3, 4, 5, DateTimeKind.Utc);
        await table.UpdateIAmAlive(one);
        (MembershipEntry read, _) = (await table.ReadRow(one.SiloAddress)).TryGet(one.SiloAddress)!;
        Assert.Equal(one.ToFullString(), read.ToFullString());
        Assert.Equal(2, (await table.ReadRow(one.SiloAddress)).Version.Version);
        await table.DeleteMembershipTableEntries("c");
        Assert.Equal(0, await etcd.Client.CountAsync(KeyRange.All));
    }

    [Fact]
    public async Task Reminders_are_found_by_their_grain_and_by_the_hash_of_it()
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

    [Fact]
    public void Its_api_changes_only_on_purpose() => PublicApi.IsUnchanged("Quorate.Orleans.Clustering",
        typeof(EtcdOrleansExtensions));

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

    private static async Task HoldsAsync(Func<Task<bool>> condition)
    {
        using var limit = new CancellationTokenSource(s_limit);
        while (!await condition())
        {
            await Task.Delay(20, limit.Token);
        }
    }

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
