using System.Text.Json.Nodes;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>Go etcd works with the revision and the term that a start with --force-new-cluster has raised.</summary>
[Interop]
public sealed class MixedForcedStartTests
{
    [Theory]
    [GoReleases]
    public async Task Go_etcd_joins_a_forced_survivor_and_runs_on_its_directory(string release)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster old = await MixedClusters.StartAsync(go.Minor, Host.Loopbacks(3), [go.Etcd, go.Etcd, go.Etcd]);
        await old.VersionDecidedAsync();
        ClusterMember survivor = old.Members[0];
        var ctl = Ctl.To(survivor);
        await ctl.UntilAsync(_ => true, "put", "key", "kept");
        await Task.WhenAll(old.Members.Select(member => member.KillAsync()));

        survivor.Executable = Programs.Etcd;
        survivor.ExtraArguments.AddRange([go.CompatFlag, "--force-new-cluster"]);
        survivor.Restart();
        long raised = await ReadRevisionAsync(survivor);
        Assert.InRange(raised, 2_000_000_000, long.MaxValue);

        await using var added = new ClusterMember("added", Host.Loopback(), go.Etcd);
        await MixedClusters.AddAsync(new TestCluster(), ctl, added);
        await ctl.UntilAsync(_ => true, "put", "after", "1");
        Assert.Equal(await ReadRevisionAsync(survivor), await ReadRevisionAsync(added));
        Assert.Contains("has been compacted", (await Ctl.To(added).TryAsync("get", "key", "--rev=2")).Error);

        await survivor.KillAsync();
        survivor.Executable = go.Etcd;
        survivor.ExtraArguments.Clear();
        survivor.Restart();
        Assert.InRange(await ReadRevisionAsync(survivor), raised + 1, raised + 10);
        Assert.Equal(await ReadRevisionAsync(survivor), await ReadRevisionAsync(added));

        // The log still has every entry, but replaying them would lead to the old revisions.
        await survivor.KillAsync();
        File.Delete($"{survivor.DataDirectory}/member/snap/db");
        Command recovery = await Command.RunAsync(Programs.Etcdutl, ["recover", survivor.DataDirectory, "--skip-peer-check"]);
        Assert.Contains("cannot be rebuilt", recovery.Error);
    }

    private static async Task<long> ReadRevisionAsync(ClusterMember member)
    {
        JsonNode response = JsonNode.Parse(await Ctl.To(member).UntilAsync(_ => true, "get", "key", "--write-out=json"))!;
        Assert.Equal("kept"u8.ToArray(), Convert.FromBase64String((string)response["kvs"]![0]!["value"]!));
        return (long)response["header"]!["revision"]!;
    }
}
