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

    /// <summary>Returns the blocks marked "sh MARK" between a heading and the next one, of which there must be some.</summary>
    /// <param name="page">The path below docs/operations.</param>
    public static string[] Blocks(string page, string heading, string mark = "run")
    {
        string section = Assert.Single(
            Regex.Split(File.ReadAllText(OperatorFilesTests.InRepository($"docs/operations/{page}")), "\n##+ "),
            each => each.StartsWith($"{heading}\n", StringComparison.Ordinal));
        string[] blocks = [.. Regex.Matches(section, $@"(?s)```sh {mark}\n(.*?)\n```").Select(each => each.Groups[1].Value)];
        Assert.NotEmpty(blocks);
        return blocks;
    }

    /// <summary>Like <see cref="Blocks"/>, for a section with exactly one such block.</summary>
    public static string Block(string page, string heading, string mark = "run") => Assert.Single(Blocks(page, heading, mark));

    /// <summary>Returns the flags that the manual adds to a restore for a member without --join.</summary>
    public static string RestoreFlags(ClusterMember member) => Block("restore.md", "Clusters without --join", "flags").Replace(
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
            @"\b10\.0\.0\.[123]\b", address => cluster.Members[address.Value[^1] - '1'].Host.Address),
    ];
}
