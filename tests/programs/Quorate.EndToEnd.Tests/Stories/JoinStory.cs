using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Stories;

/// <summary>Runs the commands of "An open cluster for tests" in docs/operations/installing.md, at other addresses.</summary>
public sealed partial class JoinStory : IAsyncDisposable
{
    private const string Voter = "this member is a voter of its cluster";

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-e2e-").FullName;
    private readonly List<RunningProgram> _programs = [];

    public async ValueTask DisposeAsync()
    {
        foreach (RunningProgram program in _programs)
        {
            await program.DisposeAsync();
        }

        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task Etcdctl_cluster_init_waits_until_every_member_has_confirmed_an_empty_data_directory()
    {
        Host[] hosts = Host.Loopbacks(3);
        string[][] commands = [.. ManualShell.Blocks("installing.md", "An open cluster for tests").Select(block =>
            Address().Replace(block, address => hosts[address.Value[^1] - '1'].Address).Split(' ')[1..])];
        Assert.Equal(2, commands.Length);
        void StartMember(int index) => Start($"m{index + 1}", hosts[index], commands[0]);
        StartMember(0);
        StartMember(1);

        var init = RunningProgram.Start(Programs.Etcdctl, commands[1]);
        _programs.Add(init);
        await init.PrintedAsync($"{hosts[2].ClientUrl} has not confirmed that it is empty");
        StartMember(2);

        Assert.True(await init.ExitAsync(seconds: 150) == 0, init.Output);
        Assert.Contains("initialized; its voters are m1, m2, m3", init.Output);
        var ctl = new Ctl(Programs.Etcdctl, hosts[0].ClientUrl);
        await ctl.RunAsync("put", "key", "value");
        Assert.Contains("already exists", await ctl.RunAsync("cluster", "init"));
        Assert.Contains("value", await ctl.RunAsync("get", "key"));

        var larger = RunningProgram.Start(Programs.Etcdctl, [.. commands[1], "--size=4", "--wait=0s"]);
        _programs.Add(larger);
        Assert.Equal(1, await larger.ExitAsync());
    }

    [Theory]
    [GoReleases]
    public async Task A_member_can_rejoin_a_Go_etcd_cluster_after_losing_its_disk(string release)
    {
        var go = GoEtcd.Of(release);
        string etcd = go.Etcd;
        await using TestCluster cluster = await TestCluster.StartAsync([etcd, etcd]);
        Ctl ctl = Ctl.To(cluster.Members[0]);
        await ctl.RunAsync("put", "key", "value");
        var host = Host.Loopback();
        List<string> listed = [];
        foreach (bool losesDisk in (bool[])[false, true, false])
        {
            RunningProgram member = Start("new", host, ["--join", cluster.Members[0].Host.ClientUrl]);
            await member.PrintedAsync(Voter);
            var own = new Ctl(Programs.Etcdctl, host.ClientUrl);
            Assert.Contains("value", await own.RunAsync("get", "key"));
            Assert.Contains($", {go.Minor}.", await own.RunAsync("endpoint", "status"));
            string[] lines = (await own.RunAsync("member", "list")).Split('\n', StringSplitOptions.RemoveEmptyEntries);
            Assert.Equal(3, lines.Length);
            listed.Add(lines.Single(line => line.Contains(", started, new, ", StringComparison.Ordinal)));

            await member.KillAsync();
            if (losesDisk)
            {
                Directory.Delete(Path.Combine(_folder, "new"), recursive: true);
            }
        }

        Assert.Equal(listed[0], listed[1]);
        Assert.NotEqual(listed[1], listed[2]);
    }

    /// <summary>Starts a member with explicit listen URLs, which are needed because all members share one machine.</summary>
    private RunningProgram Start(string name, Host host, string[] flags)
    {
        _programs.Add(RunningProgram.Start(Programs.Etcd, [.. flags, "--name", name, "--data-dir", Path.Combine(_folder, name),
            "--listen-peer-urls", host.PeerUrl, "--listen-client-urls", host.ClientUrl]));
        return _programs[^1];
    }

    [GeneratedRegex(@"10\.0\.0\.[1-3]")]
    private static partial Regex Address();
}
