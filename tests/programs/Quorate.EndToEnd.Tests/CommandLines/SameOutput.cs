using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>
/// Runs the valid and invalid etcdctl commands in the folder "Typed". Quorate's etcdctl must give the same output and exit
/// code as Go's etcdctl, against both Go etcd and Quorate (spec 07).
/// </summary>
public sealed partial class SameOutput
{
    /// <summary>
    /// The files with etcdctl commands, in the order in which they run against one server. The first files expect that the server
    /// has no keys yet.
    /// </summary>
    private static readonly string[] s_files = ["cluster", "keys", "txn", "lease", "watch-lock-check", "flags", "auth"];

    /// <summary>Quorate's etcdctl runs against both a Go etcd server and a Quorate server.</summary>
    [Theory]
    [GoReleases(From = "3.5", To = "3.5")]
    public async Task Quorates_etcdctl_prints_the_same_output_as_the_Go_etcdctl(string release)
    {
        var go = GoEtcd.Of(release);
        TypedLine[] lines = [.. s_files.SelectMany(name =>
            TypedLine.ReadAll(Path.Combine(AppContext.BaseDirectory, "CommandLines", "Typed", name + ".txt")))];

        // Every server gets the same address, because the compared output contains member and cluster IDs, which depend on it.
        Host host = Host.Loopback();
        List<Printed> expected = await TypeAsync(host, go.Etcd, go.Etcdctl, lines);
        var differences = new List<string>();
        Printed[] own = [.. lines.Zip(expected, (line, printed) => line.Own ?? printed)];
        Compare("our etcdctl at Go's server", lines, own, await TypeAsync(host, go.Etcd, null, lines), differences);
        Compare("our etcdctl at our server", lines, own, await TypeAsync(host, Programs.Etcd, null, lines), differences);
        Assert.True(differences.Count == 0, $"{differences.Count} differences:\n{string.Join("\n", differences)}");
    }

    private static void Compare(string what, TypedLine[] lines, IReadOnlyList<Printed> expected, List<Printed> found,
        List<string> differences) =>
        differences.AddRange(lines.Zip(expected, found).Where(each => each.Second != each.Third).Select(each =>
            $"{each.First.Place} {string.Join(' ', each.First.Words)}\n  expected: {each.Second}\n  {what}: {each.Third}"));

    /// <param name="etcdctl">The path of Go's etcdctl, or null to use Quorate's.</param>
    private static async Task<List<Printed>> TypeAsync(Host host, string server, string? etcdctl, TypedLine[] lines)
    {
        await using var member = new ClusterMember("m1", host, server);
        member.ExtraArguments.AddRange(["--bcrypt-cost=4", "--unsafe-no-fsync"]);
        if (server == Programs.Etcd)
        {
            member.ExtraArguments.Add("--compat-version=3.5");
        }

        member.Start(member.PeerEntry);
        var ctl = new Ctl(Programs.Etcdctl, host.ClientUrl);
        string members = await ctl.UntilAsync(output => output.Contains(host.ClientUrl, StringComparison.Ordinal),
            "member", "list", "--hex", "-w", "json");
        DirectoryInfo folder = Directory.CreateTempSubdirectory("quorate-e2e-");
        var names = new List<(string Text, string Name)> { (host.Address, "ADDRESS"), (folder.FullName, "DIR") };
        Keep(names, "CLUSTER", HexId().Matches(members)[0].Groups[1].Value);
        Keep(names, "MEMBER", HexId().Matches(members)[1].Groups[1].Value);
        var values = new Dictionary<string, string> { ["URL"] = host.ClientUrl, ["DIR"] = folder.FullName };
        var all = new List<Printed>();
        try
        {
            foreach (TypedLine line in lines)
            {
                string Filled(string word) => values.Aggregate(word, (text, value) =>
                    text.Replace("$" + value.Key, value.Value, StringComparison.Ordinal));
                Dictionary<string, string> variables = line.Variables.ToDictionary(pair => pair.Key, pair => Filled(pair.Value));
                bool isAimed = variables.ContainsKey("ETCDCTL_ENDPOINTS") || line.Words.Any(word =>
                    word.StartsWith("--endpoints", StringComparison.Ordinal));
                string[] words = [.. isAimed ? [] : (string[])[$"--endpoints={host.ClientUrl}"], .. line.Words.Select(Filled)];
                Printed printed = etcdctl is null ? await OwnEtcdctl.RunAsync(words, line.Input, variables)
                    : await RunAsync(etcdctl, words, line.Input, variables);
                if (line.Capture is { } name && Id().Match(printed.Output) is { Success: true } id)
                {
                    values[name] = id.Groups[2].Success
                        ? $"{ulong.Parse(id.Groups[2].Value, System.Globalization.CultureInfo.InvariantCulture):x}" : id.Value;
                    Keep(names, name, values[name]);
                }

                all.Add(printed.Comparable(line.Words, names));
            }
        }
        finally
        {
            folder.Delete(recursive: true);
        }

        return all;
    }

    private static async Task<Printed> RunAsync(string etcdctl, string[] words, string input, IReadOnlyDictionary<string,
        string> variables)
    {
        Command command = await Command.RunAsync(etcdctl, words, input, variables);
        return new Printed(command.Output, command.Error, command.ExitCode);
    }

    /// <summary>
    /// Registers a name that replaces an ID in etcdctl's output, whether the ID is printed in hexadecimal or in decimal.
    /// </summary>
    private static void Keep(List<(string Text, string Name)> names, string name, string id)
    {
        names.Add((id, name));
        names.Add((Convert.ToUInt64(id, 16).ToString(System.Globalization.CultureInfo.InvariantCulture), name));
    }

    [GeneratedRegex("_id\":\"([0-9a-f]+)\"")]
    private static partial Regex HexId();

    [GeneratedRegex("\\b[0-9a-f]{15,16}\\b|(\"ID\":)([0-9]+)")]
    private static partial Regex Id();
}
