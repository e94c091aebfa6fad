using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>Tests that an operator can tell which build of Quorate a member runs.</summary>
public sealed class BuildInfoTests
{
    [Fact]
    public async Task The_log_the_metrics_and_member_status_show_the_version_and_commit_of_the_program()
    {
        string printed = await Command.OutputAsync(Programs.Etcd, ["--version"]);
        string version = Regex.Match(printed, "Quorate Version: (.*)").Groups[1].Value;
        string commit = Regex.Match(printed, "Git SHA: (.*)").Groups[1].Value;
        Assert.Matches(@"^\d+\.\d+\.\d+[^+]*$", version);
        Assert.Matches(Path.Exists(Path.Combine(Programs.Root, ".git")) ? "^[0-9a-f]{8}$" : "^([0-9a-f]{8}|unknown)$", commit);

        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        ClusterMember member = cluster.Members[0];
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });

        await member.Program!.PrintedAsync($"\"quorate-version\":\"{version}\",\"git-sha\":\"{commit}\"");
        Assert.Contains($"quorate_build_info{{commit=\"{commit}\",version=\"{version}\"}} 1\n",
            await http.GetStringAsync(new Uri($"{member.Host.ClientUrl}/metrics")), StringComparison.Ordinal);
        Assert.Contains(commit == "unknown" ? $" {version}\n" : $" {version}+{commit}\n",
            await Ctl.To(member).RunAsync("member", "status"), StringComparison.Ordinal);
    }
}
