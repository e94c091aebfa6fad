using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Hosts;

/// <summary>
/// The life of a cluster on Debian hosts, whose own names resolve to 127.0.1.1. The members have the package's files and host
/// names in "join", and the operator runs etcdctl on a member's host without any endpoint.
/// </summary>
[Interop]
public sealed class PackageLifeCycleTests : IAsyncLifetime
{
    private const string Wipe = "systemctl stop quorate\nrm -r /var/lib/quorate/data";

    private readonly List<PackagedMember> _members = [];
    private readonly SortedSet<string> _keys = new(StringComparer.Ordinal);
    private TestBed _bed = null!;

    public async ValueTask InitializeAsync() => _bed = await TestBed.CreateAsync();

    public ValueTask DisposeAsync() => _bed?.DisposeAsync() ?? default;

    [Fact]
    public async Task A_cluster_keeps_its_keys_from_its_creation_to_a_restore_and_a_recovery()
    {
        PackagedMember first = await AddAsync(1, "m1"), second = await AddAsync(2, "m2"), third = await AddAsync(3, "m3");
        await first.ShellAsync("etcdctl cluster init");
        await CheckAsync("created");

        PackagedMember fourth = await AddAsync(4, "m4");
        await CheckAsync("grown");

        await second.ShellAsync(Wipe);
        await second.StartAsync();
        await CheckAsync("wiped");

        await third.Process.StopAsync();
        await _bed.MoveAsync(third.Host, 33);
        await third.StartAsync();
        await CheckAsync("moved");

        RunningProgram replace = first.Host.Start(Programs.Etcdctl, "member", "replace", "m4", "--name=m5");
        await replace.PrintedAsync("Waiting for m5 to start");
        PackagedMember fifth = await AddAsync(5, "m5");
        Assert.Equal((0, 0), (await replace.ExitAsync(), await fourth.Process.ExitAsync()));
        _members.Remove(fourth);
        await CheckAsync("replaced");

        await first.ShellAsync("etcdctl member remove m5 --wait=1m");
        Assert.Equal(0, await fifth.Process.ExitAsync());
        _members.Remove(fifth);
        await CheckAsync("shrunk");

        string restore = ManualShell.Block("restore.md", "From a snapshot", "package");
        string swap = ManualShell.Block("restore.md", "2. Swap the data directories", "package");
        await second.ShellAsync($"etcdctl get shrunk; etcdctl snapshot save backup.db; etcdctl put mistake ''\n{restore}");
        await Task.WhenAll(_members.Select(member => member.ShellAsync(swap)));
        await Task.WhenAll(_members.Select(member => member.StartAsync()));
        await CheckAsync("restored");

        await Task.WhenAll(second.ShellAsync(Wipe), third.ShellAsync(Wipe));
        await Task.WhenAll(second.StartAsync(), third.StartAsync());
        const string Page = "runbooks/lost-quorum.md";
        Assert.Contains("the quorum is lost", await first.ShellAsync(ManualShell.Block(Page, "2. Choose a survivor", "package")));
        Assert.DoesNotContain("member add",
            await first.ShellAsync(ManualShell.Block(Page, "3. Make it a cluster of one", "package")));
        await CheckAsync("recovered");
    }

    private async Task<PackagedMember> AddAsync(int host, string name)
    {
        PackagedMember member = await PackagedMember.InstallAsync(
            await _bed.AddHostAsync($"host{host}", 10 + host, isServer: true), name, "host1,host2,host3");
        _members.Add(member);
        await member.StartAsync();
        return member;
    }

    /// <summary>Waits until all members vote and run, writes a key, and expects the keys of all steps on each member.</summary>
    private async Task CheckAsync(string step)
    {
        await Task.WhenAll(_members.Select(member => member.Process.PrintedAsync("this member is a voter of its cluster")));
        Command status = new(-1, "", "");
        await Eventually.HoldsAsync(async () =>
            {
                // An even number of voters gets advice.
                status = await _members[0].Host.RunAsync(Programs.Etcdctl, "member", "status");
                return status.ExitCode == (_members.Count % 2 == 0 ? 6 : 0)
                    && status.Output.AsSpan().Count(" running ") == _members.Count;
            },
            () => $"{step}: {status}{_bed.Logs}");
        await _members[0].Host.RetryAsync([Programs.Etcdctl, "put", step, "done"]);
        _keys.Add(step);
        foreach (PackagedMember member in _members)
        {
            string keys = await member.Host.RetryAsync([Programs.Etcdctl, "get", "", "--prefix", "--keys-only"]);
            Assert.Equal([.. _keys], keys.Split('\n', StringSplitOptions.RemoveEmptyEntries));
        }
    }
}
