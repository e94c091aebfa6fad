using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>
/// Members started with --join are added, lose their disks and are replaced, while clients write through all members.
/// </summary>
public sealed class JoinUnderLoadTests : IAsyncDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly List<ClusterMember> _all = [];

    private List<ClusterMember> Members => _cluster.Members;

    public async ValueTask DisposeAsync()
    {
        foreach (ClusterMember member in _all)
        {
            await member.DisposeAsync();
        }
    }

    [Fact]
    public async Task Four_members_can_join_a_single_member_cluster_at_the_same_time()
    {
        await FoundAsync("m1");
        await using var load = new WriteLoad([.. Members], writers: 2);
        await using var voters = new RecordedVoters(() => load.Members);
        await load.MoreAsync(20);

        Members.AddRange(Enumerable.Range(2, 4).Select(number => Create($"m{number}")));
        load.Members = [.. Members];
        Members[1..].ForEach(member => member.Join([Members[0]]));
        await _cluster.VotingAsync();

        await AssertWholeAsync(load);
        await voters.AssertSafeAsync(fewest: 1, last: Members);
    }

    [Fact]
    public async Task Each_member_can_rejoin_with_its_original_command_line_after_losing_its_disk()
    {
        await FoundAsync("m1", "m2", "m3");
        await using var load = new WriteLoad([.. Members], writers: 2);
        await using var voters = new RecordedVoters(() => load.Members);

        foreach (ClusterMember member in Members)
        {
            await load.MoreAsync(20);
            await member.KillAsync();
            Directory.Delete(member.DataDirectory, recursive: true);
            member.Restart();
            await _cluster.VotingAsync();
        }

        await AssertWholeAsync(load);
        await voters.AssertSafeAsync(fewest: 2, last: Members);
    }

    [Fact]
    public async Task The_founder_repairs_its_database_from_members_that_were_promoted()
    {
        await FoundAsync("m1", "m2", "m3");
        await using var load = new WriteLoad([.. Members], writers: 2);
        await load.MoreAsync(20);

        await Members[0].Program!.StopAsync();
        using (FileStream database = File.OpenWrite(Path.Combine(Members[0].DataDirectory, "member", "snap", "db")))
        {
            database.SetLength(9000);
        }

        Members[0].Restart();
        await _cluster.VotingAsync();
        Assert.Contains("took the database of another member", Members[0].Program!.Output);
        await AssertWholeAsync(load);
    }

    [Fact]
    public async Task A_repeated_cluster_init_does_not_wait_for_spares_to_vote()
    {
        ClusterMember[] hosts = [.. Enumerable.Range(1, 4).Select(number => Create($"m{number}"))];
        foreach (ClusterMember host in hosts)
        {
            host.ExtraArguments.Add("--voters=3");
            host.Join(hosts);
        }

        Assert.Contains("initialized", await Ctl.To(hosts).RunAsync("cluster", "init", "--size=4"));
        Assert.Contains("already exists", await Ctl.To(hosts).RunAsync("cluster", "init", "--wait=40s"));
        Assert.Contains("already exists", await Ctl.To(hosts[0]).RunAsync("cluster", "init", "--size=4", "--wait=40s"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Etcdctl_member_replace_replaces_the_leader_with_a_member_of_the_same_name_on_another_host(bool isDead)
    {
        await FoundAsync("m1", "m2", "m3");
        await using var load = new WriteLoad([.. Members], writers: 2);
        await using var voters = new RecordedVoters(() => load.Members);
        await load.MoreAsync(20);
        ClusterMember old = await _cluster.LeaderAsync(), successor = Create(old.Name);
        await (isDead ? old.KillAsync() : Task.CompletedTask);

        string[] peerUrls = isDead ? [] : [$"--peer-urls={successor.Host.PeerUrl}"];
        await using var replace = RunningProgram.Start(Programs.Etcdctl,
            [$"--endpoints={Ctl.EndpointsOf(Members)}", "--command-timeout=30s", "member", "replace", old.Name, .. peerUrls]);
        await Eventually.HoldsAsync(() => Task.FromResult(replace.Output.Contains(" --join ", StringComparison.Ordinal)),
            () => replace.Output);
        Members.Remove(old);
        successor.Join(Members);
        Members.Add(successor);
        load.Members = [old, .. Members];

        Assert.True(await replace.ExitAsync() == 0, replace.Output);
        await old.Program!.ExitAsync();
        await AssertWholeAsync(load);
        await voters.AssertSafeAsync(fewest: isDead ? 2 : 3, last: Members);
    }

    private ClusterMember Create(string name)
    {
        _all.Add(new ClusterMember(name, Host.Loopback(), Programs.Etcd));
        return _all[^1];
    }

    private async Task FoundAsync(params string[] names)
    {
        Members.AddRange(names.Select(Create));
        Members.ForEach(member => member.Join(Members));
        await Ctl.To([.. Members]).RunAsync("cluster", "init");
        await _cluster.VotingAsync();
    }

    private async Task AssertWholeAsync(WriteLoad load)
    {
        await load.MoreAsync(20);
        await load.StopAsync();
        foreach (ClusterMember member in Members)
        {
            await load.AssertAllThereAsync(member);
        }

        await _cluster.AssertEqualHashesAsync();
    }
}
