using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Mixed;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>
/// Runs the commands of docs/start/migrating-from-etcd.md as written, with the IP addresses used there, to migrate from Go etcd
/// to Quorate and back. The test changes only the file paths.
/// </summary>
public sealed partial class MigrationPageTests : IDisposable
{
    private readonly CertifiedMembers _certified = new();
    private readonly List<ClusterMember> _members = [];
    private readonly List<string> _exports = [];
    private NamespaceNetwork? _network;

    public void Dispose() => _certified.Dispose();

    [Theory]
    [GoReleases(false, FullSizeOnly = "3.4")]
    [GoReleases(true, FullSizeOnly = "3.5")]
    public async Task The_commands_of_the_migration_guide_migrate_a_cluster(string release, bool isWayBack)
    {
        var go = GoEtcd.Of(release);
        Needs.Require(NamespaceNetwork.IsPossible, "network namespaces need root and iproute2");
        (string old, string now) = isWayBack ? (Programs.Etcd, go.Etcd) : (go.Etcd, Programs.Etcd);
        await using NamespaceNetwork network = _network = await NamespaceNetwork.CreateAsync();
        foreach (string address in (string[])["192.168.10.109", "192.168.10.110", "192.168.10.114"])
        {
            _members.Add(_certified.Make($"etcd0{_members.Count + 1}", await network.AddHostAsync(address), go.Minor, old));
        }

        Host free = await network.AddHostAsync("192.168.10.117");
        _certified.Sign("server", free);
        string[] blocks = await ReadAsync(go.Minor, now, isWayBack ? Programs.Etcdctl : go.Etcdctl);
        RunningProgram? fourth = null;
        try
        {
            _members.ForEach(member => member.Start(string.Join(',', _members.Select(each => each.PeerEntry))));
            var ctl = new Ctl(Programs.Etcdctl, Ctl.EndpointsOf(_members), network.Switch) { Options = _certified.ClientFlags };
            await ctl.UntilAsync(_ => true, "endpoint", "health");
            await CertifiedMembers.EnableUsersAsync(ctl);

            await TypeAsync(blocks[0], output => Count(output, "https://") == 3);
            await TypeAsync(blocks[1], output => output.Contains("before.db", StringComparison.Ordinal));
            await TypeAsync(blocks[2], output => output.Contains("ETCD_INITIAL_CLUSTER_STATE=\"existing\"",
                StringComparison.Ordinal), doneError: "Peer URLs already exists");
            fourth = await StartAsync(blocks[3], free);
            await TypeAsync(blocks[4], output => Count(output, ", started, ") == 4
                && Hash().Matches(output) is { Count: 4 } hashes
                && hashes.DistinctBy(hash => hash.Value).Count() == 1);
            await TypeAsync(blocks[5], output => output.Contains("Leadership transferred", StringComparison.Ordinal));
            await TypeAsync(blocks[6], output => output.Contains("removed from cluster", StringComparison.Ordinal),
                doneError: "member ID is not provided");
            await _members[0].Program!.ExitAsync();

            foreach (ClusterMember member in _members.Skip(1))
            {
                await ChangeAsync(member, now, MixedClusters.FlagsFor(go.Minor, now));
            }

            if (!isWayBack)
            {
                foreach (ClusterMember member in _members.Skip(1))
                {
                    await ChangeAsync(member, now, []);
                }

                await fourth.StopAsync();
                await fourth.DisposeAsync();
                fourth = await StartAsync(blocks[3].Replace($"--compat-version {go.Minor} ", "", StringComparison.Ordinal), free);
                await TypeAsync(blocks[7], output => output.Contains("\"etcdcluster\":\"3.7.0\"", StringComparison.Ordinal));
            }
        }
        finally
        {
            await (fourth?.DisposeAsync() ?? ValueTask.CompletedTask);
            foreach (ClusterMember member in _members)
            {
                await member.DisposeAsync();
            }
        }
    }

    /// <summary>
    /// Reads the code blocks of the migration guide, and adapts their paths and --compat-version to this test run.
    /// </summary>
    private async Task<string[]> ReadAsync(string version, string etcd, string etcdctl)
    {
        File.CreateSymbolicLink(Path.Combine(_certified.Folder, "etcd"), etcd);
        File.CreateSymbolicLink(Path.Combine(_certified.Folder, "etcdctl"), etcdctl);
        string page = await File.ReadAllTextAsync(OperatorFilesTests.InRepository("docs/start/migrating-from-etcd.md"));
        string[] blocks = [.. DocumentTests.BlocksOf(page).Select(block => block
            .Replace("/etc/etcd/pki", _certified.Folder, StringComparison.Ordinal)
            .Replace("/var/lib/etcd", Path.Combine(_certified.Folder, "data"), StringComparison.Ordinal)
            .Replace("--compat-version 3.5 ", etcd == Programs.Etcd ? $"--compat-version {version} "
            : "", StringComparison.Ordinal))];
        Assert.Equal(8, blocks.Length);
        return blocks;
    }

    /// <summary>
    /// Runs a code block of the guide in bash, and repeats it until it succeeds and <paramref name="fits"/> accepts its output.
    /// Variables that the block exports are also set for later blocks.
    /// </summary>
    /// <param name="doneError">The error that shows that an earlier attempt took effect, although it timed out.</param>
    private async Task TypeAsync(string block, Func<string, bool> fits, string? doneError = null)
    {
        Command last = new(-1, "", "");
        HashSet<string> errors = [];
        bool hasTimedOut = false;
        await Eventually.HoldsAsync(async () =>
            {
                last = await Command.RunAsync("ip", ["netns", "exec", _network!.Switch, "bash", "-ec", Script(block)]);
                errors.UnionWith(last.Error.Split('\n').Where(line => line.StartsWith("Error:", StringComparison.Ordinal)));
                bool wasDone = hasTimedOut && doneError is not null && last.Error.Contains(doneError, StringComparison.Ordinal)
                    && !IsTimeout(last);
                hasTimedOut |= IsTimeout(last);
                return wasDone || (last.ExitCode == 0 && fits(last.Output));
            },
            () => $"{block}\nAll attempts: {string.Join("; ", errors)}\n{last.Output}{last.Error}");
        _exports.AddRange(block.Split('\n').Where(line => line.StartsWith("export ", StringComparison.Ordinal)));
    }

    private async Task<RunningProgram> StartAsync(string block, Host host)
    {
        var member = RunningProgram.Start("bash", ["-ec", Script("exec " + block)], host.NetworkNamespace);
        await Eventually.HoldsAsync(() => Task.FromResult(member.Output.Contains("ready to serve client requests",
            StringComparison.Ordinal)),
            () => member.Output);
        return member;
    }

    private string Script(string block) =>
        $"cd {_certified.Folder}\nPATH={_certified.Folder}:$PATH\n{string.Join('\n', _exports)}\n{block}";

    /// <summary>
    /// Restarts a member with another server program on the same data directory, as in the migration guide's section "In place".
    /// </summary>
    private async Task ChangeAsync(ClusterMember member, string program, string[] own)
    {
        await member.Program!.StopAsync();
        await member.Program.DisposeAsync();
        member.Executable = program;
        member.ExtraArguments.RemoveAll(flag => flag.StartsWith("--compat-version", StringComparison.Ordinal));
        member.ExtraArguments.AddRange(own);
        member.Restart();
        await TypeAsync("etcdctl endpoint health", _ => true);
    }

    private static bool IsTimeout(Command command) => ((string[])["deadline exceeded", "timed out"]).Any(command.Error.Contains);

    private static int Count(string text, string part) => text.Split(part).Length - 1;

    /// <summary>Matches the hash that "endpoint hashkv" prints after a member's address.</summary>
    [GeneratedRegex(@"(?<=^https://\S+, )\d+", RegexOptions.Multiline)]
    private static partial Regex Hash();
}
