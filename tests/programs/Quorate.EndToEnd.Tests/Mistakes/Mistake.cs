using System.Text.RegularExpressions;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mistakes;

/// <summary>
/// One row of the table in the runbook for a member that does not join. Its test makes the mistake in <see cref="Cluster"/>,
/// finds the row's message, follows the printed remedy, and ends with <see cref="AssertMendedAsync"/>.
/// </summary>
/// <param name="title">The row's first cell. <see cref="RunbookTableTests"/> looks for it in the files of this folder.</param>
public sealed class Mistake(string title) : IAsyncDisposable
{
    private const string Keys = "kept/1\none\nkept/2\ntwo\n";

    private readonly string[] _row = Assert.Single(Rows(), row => row[0] == title);
    private bool _hasKeys;

    public TestCluster Cluster { get; } = new();

    /// <summary>Returns the etcdctl for a member. A test with certificates replaces it.</summary>
    public Func<ClusterMember, Ctl> CtlOf { get; set; } = member => PatientCtl(member.Host);

    /// <summary>Returns an etcdctl that outwaits a busy machine, because a change of the members cannot be repeated.</summary>
    public static Ctl PatientCtl(Host host) => new(Programs.Etcdctl, host.ClientUrl, host.NetworkNamespace)
    {
        Options = ["--dial-timeout=30s", "--command-timeout=30s"],
    };

    /// <summary>The cells of each row: the mistake, the message and the remedy.</summary>
    public static IEnumerable<string[]> Rows() =>
        File.ReadLines(Path.Combine(PublicApi.Repository(), "docs/operations/runbooks/member-does-not-join.md"))
            .Where(line => line.StartsWith("| ", StringComparison.Ordinal)).Skip(1).Select(line => line[2..^2].Split(" | "));

    /// <summary>Adds a member to <see cref="Cluster"/> without starting it.</summary>
    /// <param name="host">Null for a new loopback address.</param>
    public ClusterMember Add(string name, Host? host = null)
    {
        var member = new ClusterMember(name, host ?? Host.Loopback(), Programs.Etcd);
        Cluster.Members.Add(member);
        return member;
    }

    /// <summary>Starts the members that were added so far as a new cluster, and writes the keys.</summary>
    public async Task FoundAsync()
    {
        Cluster.Members.ForEach(member => member.Start(Cluster.InitialCluster));
        await WriteKeysAsync(Cluster.Members[0]);
    }

    /// <summary>Writes the keys that every member must have in the end.</summary>
    public async Task WriteKeysAsync(ClusterMember member)
    {
        await CtlOf(member).UntilAsync(_ => true, "put", "kept/1", "one");
        await CtlOf(member).UntilAsync(_ => true, "put", "kept/2", "two");
        _hasKeys = true;
    }

    /// <summary>Whether a line has the row's message: the first code span of its second cell, in which … is any text.</summary>
    public bool Matches(string text) =>
        Regex.IsMatch(text, Regex.Escape(Remedies.Quoted(_row[1]).First()).Replace("…", ".*", StringComparison.Ordinal));

    public void AssertShownIn(string text) => Assert.True(Matches(text), $"{_row[1]} is not in:\n{text}");

    /// <summary>Waits until a member logs the row's message in any field, and returns the values of that line.</summary>
    public async Task<string> LoggedByAsync(ClusterMember member) =>
        string.Join('\n', (await member.LineAsync(fields => fields.Values.Any(Matches), _row[1])).Values);

    /// <summary>Waits until <c>member status</c> fails with the row's message, and returns that line.</summary>
    public async Task<string> ShownByStatusAsync(ClusterMember member)
    {
        Command status = new(0, "", "");
        await Eventually.HoldsAsync(async () => Matches((status = await CtlOf(member).TryAsync("member", "status")).Output),
            () => $"{_row[1]} is not in:\n{status.Output}{status.Error}");
        Assert.NotEqual(0, status.ExitCode);
        return status.Output.Split('\n').First(Matches);
    }

    /// <summary>
    /// Asserts that exactly the members of <see cref="Cluster"/> vote, that each takes a write and has the keys, and that the
    /// status reports no fault.
    /// </summary>
    public async Task AssertMendedAsync()
    {
        if (!_hasKeys)
        {
            await WriteKeysAsync(Cluster.Members[0]);
        }

        foreach (Ctl ctl in Cluster.Members.Select(CtlOf))
        {
            await ctl.UntilAsync(_ => true, "put", "after", "1");
            Assert.Equal(Keys, await ctl.UntilAsync(_ => true, "get", "--prefix", "kept/"));
        }

        Ctl first = CtlOf(Cluster.Members[0]);
        await first.UntilAsync(list => list.Split('\n', StringSplitOptions.RemoveEmptyEntries) is var lines
            && lines.Length == Cluster.Members.Count
            && lines.All(line => line.EndsWith(", false", StringComparison.Ordinal)), "member", "list");

        // The status also fails for the advice against two voters, with which the tests save a process.
        string status = "";
        await Eventually.HoldsAsync(async () => (status = (await first.TryAsync("member", "status")).Output).Length > 0
            && status.Split('\n').Where(line => line.StartsWith('-')).All(line => line.Contains("voters survive no more")),
            () => status);
    }

    public ValueTask DisposeAsync() => Cluster.DisposeAsync();
}
