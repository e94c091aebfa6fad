using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>
/// Quorate refuses to start on a data directory with keys of etcd's v2 API, because Quorate would destroy those keys. Go etcd can
/// still read the directory afterwards.
/// </summary>
[Interop]
public sealed class V2DataTests
{
    private const string Refusal = "illegal v2store content";

    [Theory]
    [GoReleases("--snapshot-count=1", From = "3.5", To = "3.5")]
    [GoReleases("--snapshot-count=1000", From = "3.5", To = "3.5")]
    public async Task A_data_directory_with_v2_keys_is_rejected_until_the_operator_agrees_to_drop_them(
        string release, string snapshots)
    {
        var go = GoEtcd.Of(release);
        await using TestCluster cluster = await TestCluster.StartAsync([go.Etcd], "--enable-v2", snapshots);
        ClusterMember member = cluster.Members[0];
        using var http = new HttpClient { BaseAddress = new Uri(member.Host.ClientUrl) };
        (await http.PutAsync("/v2/keys/old?value=kept", null)).EnsureSuccessStatusCode();
        for (int count = 0; count < 4; count++)
        {
            await Ctl.To(member).RunAsync("put", "key", "value");
        }

        await member.KillAsync();
        Command check = await Command.RunAsync(Programs.Etcdutl, ["check", member.DataDirectory]);
        Assert.Equal(1, check.ExitCode);
        Assert.Contains("it refuses keys of the v2 API", check.Output, StringComparison.Ordinal);
        Assert.Contains("Quorate refuses it", check.Output, StringComparison.Ordinal);

        member.Executable = Programs.Etcd;
        member.ExtraArguments.Add(go.CompatFlag);
        member.Restart();
        Assert.Equal(1, await member.Program!.ExitAsync());
        Assert.Contains(Refusal, member.Program.Output, StringComparison.Ordinal);

        await RestartAsync(member, go.Etcd, "--enable-v2");
        Assert.Contains("kept", await http.GetStringAsync("/v2/keys/old"), StringComparison.Ordinal);

        await member.KillAsync();
        await RestartAsync(member, Programs.Etcd, "--v2-deprecation=write-only-drop-data");
    }

    private static async Task RestartAsync(ClusterMember member, string program, string flag)
    {
        member.Executable = program;
        member.ExtraArguments.Clear();
        member.ExtraArguments.Add(flag);
        member.Restart();
        await Ctl.To(member).UntilAsync(output => output.Contains("value", StringComparison.Ordinal), "get", "key");
    }
}
