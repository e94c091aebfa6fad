using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.CommandLines;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>Runs command blocks of the manual in a folder, against a cluster of three members.</summary>
internal sealed class ManualShell(TestCluster cluster, string folder)
{
    /// <summary>The manual's restores use the default token. With it, the restored cluster has the ID of the old one.</summary>
    public const string TokenFlag = "--initial-cluster-token=etcd-cluster";

    private Dictionary<string, string> Variables => new()
    {
        ["ETCDCTL_ENDPOINTS"] = Ctl.EndpointsOf(cluster.Members),
        ["PATH"] = $"{Path.GetDirectoryName(Programs.Etcdutl)}:{Path.GetDirectoryName(Programs.Etcdctl)}:"
            + Environment.GetEnvironmentVariable("PATH"),
    };

    /// <summary>Returns the shell blocks of a section.</summary>
    public static string[] Blocks(string page, string heading)
    {
        string section = File.ReadAllText(OperatorFilesTests.InRepository($"docs/operations/{page}")).Split("\n## ")
            .Single(each => each.StartsWith($"{heading}\n", StringComparison.Ordinal));
        return [.. Regex.Matches(section, @"(?s)```sh \w+\n(.*?)\n```").Select(each => each.Groups[1].Value)];
    }

    /// <summary>Adapts a block that is written for m1 to another member.</summary>
    public static string For(ClusterMember member, string block) => block.Replace(
        "--name m1 --initial-advertise-peer-urls http://10.0.0.1:2380",
        $"--name {member.Name} --initial-advertise-peer-urls {member.Host.PeerUrl}", StringComparison.Ordinal);

    public Task<string> RunAsync(string block) => Command.OutputAsync("bash", ArgumentsOf(block), environment: Variables);

    public RunningProgram Start(string block) =>
        RunningProgram.Start("bash", ArgumentsOf($"exec {block}"), environment: Variables);

    /// <summary>Replaces the data directory of a stopped member with one in the folder.</summary>
    public void PutInPlace(string restored, ClusterMember member)
    {
        Directory.Delete(member.DataDirectory, recursive: true);
        Directory.Move($"{folder}/{restored}", member.DataDirectory);
    }

    private string[] ArgumentsOf(string block) =>
    [
        "-ec",
        $"cd {folder}\n" + Regex.Replace(block.Replace("/var/lib/quorate", folder, StringComparison.Ordinal),
            @"//10\.0\.0\.[123]", address => $"//{cluster.Members[address.Value[^1] - '1'].Host.Address}"),
    ];
}
