using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>A Quorate member detects that a value in its database differs from the value stored by two Go etcd members.</summary>
[Interop]
public sealed class DivergenceTests
{
    [Theory]
    [GoReleases]
    public async Task A_Quorate_member_stops_serving_clients_if_its_data_differs_from_that_of_two_Go_etcd_members(
        string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster = MixedClusters.Create(go.Minor, Host.Loopbacks(3), [go.Etcd, go.Etcd, Programs.Etcd]);
        ClusterMember ours = cluster.Members[2];
        ours.ExtraArguments.Add(DivergenceReports.FrequentChecks);
        await MixedClusters.StartAsync(cluster);
        foreach (string value in (string[])["first", "planted-value", "last"])
        {
            await Ctl.To(ours).RunAsync("put", value[..1], value);
        }

        await cluster.AssertEqualHashesAsync();
        await DivergenceReports.AssertNoneAsync(ours);
        foreach (ClusterMember member in cluster.Members[..2])
        {
            await member.Program!.StopAsync();
            ChangePlantedValue(Path.Combine(member.DataDirectory, "member", "snap", "db"));
            member.Restart();
        }

        await Eventually.HoldsAsync(
            () => Task.FromResult(ours.Program!.Output.Contains("has diverged from its cluster", StringComparison.Ordinal)),
            () => ours.Program!.Output);
        Assert.Contains("the difference began at revision 3.", ours.Program!.Output, StringComparison.Ordinal);
        Command refused = await Ctl.To(ours).TryAsync("get", "p");
        Assert.Contains("etcdctl member replace m3", refused.Error, StringComparison.Ordinal);

        // The diverged member still votes and stores Raft entries, so the cluster survives the loss of another member.
        await cluster.Members[0].KillAsync();
        await Ctl.To(ours, cluster.Members[1]).UntilAsync(_ => true, "put", "after", "wards");
    }

    private static void ChangePlantedValue(string database)
    {
        byte[] content = File.ReadAllBytes(database);
        for (int at; (at = content.AsSpan().IndexOf("planted-value"u8)) >= 0;)
        {
            content[at] = (byte)'P';
        }

        File.WriteAllBytes(database, content);
    }
}
