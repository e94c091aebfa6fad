using Quorate.Replication.Running;
using Quorate.Replication.Start.Joining;
using Quorate.Simulation.Disks;

namespace Quorate.Replication.Tests.Start.Joining;

/// <summary>
/// Members started with --join form a new cluster only on the command "cluster init", and only if none of them has data.
/// </summary>
public sealed class FoundingTests
{
    private const string Name = "http://etcd:2379";

    private readonly VirtualCluster _cluster = new("a", "b", "c");
    private readonly JoiningCluster _joining;

    public FoundingTests() => _joining = new JoiningCluster(_cluster);

    /// <summary>Empty members must not form a cluster until the cluster init command is run.</summary>
    [Fact]
    public void Cluster_init_generates_new_cluster_and_member_ids_each_time()
    {
        List<ulong> ids = [];
        for (int founding = 0; founding < 2; founding++)
        {
            Task<Member>[] starts = StartAll();
            _cluster.RunFor(TimeSpan.FromMinutes(1));
            Assert.Empty(_cluster.RunningMachines);

            Assert.Equal(3, _cluster.Wait(_joining.Found(_cluster[0])));
            AssertOneCluster(starts);
            AssertRefused(_joining.Found(_cluster[1]), "b already has data");

            ids.AddRange([_cluster[0].Running.ClusterId, .. _cluster.Machines.Select(machine => machine.Running.Id)]);
            _cluster.Machines.ForEach(machine => machine.Wipe());
        }

        Assert.Distinct(ids);
    }

    [Theory]
    [NotOnWindows]
    [InlineData("/volume/typo", "a")]
    [InlineData("/new-volume/typo", "b")]
    public void No_cluster_is_initialized_while_a_member_would_fence_its_data(string foundersFolder, string owner)
    {
        foreach (string folder in new[] { "/volume/data", "/volume/restored" })
        {
            _cluster.Machines.ForEach(machine => machine.Adjust = options => options with { DataDirectory = folder });
            Task<Member>[] starts = StartAll();
            _cluster.Wait(_joining.Found(_cluster[0]));
            AssertOneCluster(starts);
            _cluster.Machines.ForEach(machine => machine.Stop());
        }

        _cluster.Machines.ForEach(machine => machine.Adjust = options =>
            options with { DataDirectory = machine == _cluster[0] ? foundersFolder : "/volume/typo", FencesSiblings = true });
        StartAll();

        AssertRefused(_joining.Found(_cluster[0]), $"{owner} has data in /volume/data and /volume/restored", isTransient: false);
    }

    [Fact]
    public void At_most_one_of_two_concurrent_cluster_init_requests_succeeds()
    {
        Task<Member>[] starts = StartAll();
        var delivery = new TaskCompletionSource();
        _joining.Delivery = delivery.Task;
        Task<int>[] requests = [_joining.Found(_cluster[0]), _joining.Found(_cluster[1])];
        _cluster.RunFor(TimeSpan.FromSeconds(2));

        delivery.SetResult();
        Assert.All(requests, request => Assert.True(request.IsCompleted));

        Assert.Contains(requests, request => request.Exception?.InnerException is EtcdException { IsTransient: true });
        if (Array.TrueForAll(requests, request => request.IsFaulted))
        {
            _cluster.Wait(_joining.Found(_cluster[1]));
        }

        AssertOneCluster(starts);
    }

    [Fact]
    public void Cluster_init_fails_if_the_peer_port_of_a_member_is_closed()
    {
        _cluster[2].Adjust = options => options with { PeerUrls = ["http://closed:2380"] };
        StartAll();

        AssertRefused(_joining.Found(_cluster[0]), "a cannot call c at its peer URL http://closed:2380");
    }

    [Fact]
    public void Cluster_init_fails_if_a_member_does_not_answer()
    {
        StartAll();
        _cluster[2].IsConnected = false;

        AssertRefused(_joining.Found(_cluster[0]), $"{_cluster[2].ClientUrl} has not confirmed that it is empty");
    }

    [Fact]
    public void Cluster_init_fails_if_one_member_still_has_the_data_of_an_earlier_cluster()
    {
        Task<Member>[] starts = StartAll();
        _cluster.Wait(_joining.Found(_cluster[0]));
        AssertOneCluster(starts);
        _cluster[0].Wipe();
        _cluster[1].Wipe();
        _cluster[2].Crash();

        StartAll();

        AssertRefused(_joining.Found(_cluster[0]), "a is called by the members of a cluster");
    }

    [Fact]
    public void Cluster_init_fails_if_a_member_restarts_between_reporting_its_state_and_creating_the_cluster()
    {
        StartAll();
        string run = _joining[_cluster[0]].Founder.Describe().Run;
        _ = _joining.Start(_cluster[0]);

        AssertRefused(_joining[_cluster[0]].Founder.FoundAsync(run, size: 0), "has restarted");
    }

    [Fact]
    public void Cluster_init_fails_if_the_size_flag_differs_from_the_number_of_members_found_through_DNS()
    {
        _joining.Names[Name] = [_cluster[0], _cluster[1]];
        Task<Member>[] starts = StartAll(new JoinSettings([Name]));

        AssertRefused(_joining.Found(_cluster[0]), "--size", isTransient: false);
        AssertRefused(_joining.Found(_cluster[0], size: 3), "leads to 2 members (a, b), but --size is 3");
        AssertRefused(_joining.Found(_cluster[2], size: 2), "but not to itself");

        _joining.Names[Name] = [.. _cluster.Machines];
        _cluster.Wait(_joining.Found(_cluster[0], size: 3));
        AssertOneCluster(starts);
    }

    [Fact]
    public void Cluster_init_fails_if_members_were_started_with_different_URLs_in_the_join_flag()
    {
        _ = _joining.Start(_cluster[0], new JoinSettings([_cluster[0].ClientUrl, _cluster[2].ClientUrl]));
        _ = _joining.Start(_cluster[2], new JoinSettings([_cluster[1].ClientUrl, _cluster[2].ClientUrl]));

        AssertRefused(_joining.Found(_cluster[0]), "must have the same --join", isTransient: false);
    }

    [Fact]
    public void Cluster_init_fails_if_members_have_the_same_name()
    {
        _cluster[1].Adjust = options => options with { Name = "a" };
        StartAll();

        AssertRefused(_joining.Found(_cluster[0]), "its own --name", isTransient: false);
    }

    [Fact]
    public void A_new_cluster_forms_even_if_its_first_member_crashes_before_writing_any_log_entry()
    {
        Task<Member>[] starts = StartAll();
        _cluster.Wait(_joining.Found(_cluster[0]));
        Member founder = _cluster.Wait(starts[0]);
        _cluster[0].Wipe();
        MemberOptions options = _cluster[0].Options(joins: false);
        var ids = new Protocol.Metadata { NodeID = founder.Id, ClusterID = founder.ClusterId };
        Storage.Wal.WriteAheadLog.Create(options.Files, options.LogDirectory, Google.Protobuf.MessageExtensions.ToByteArray(ids))
            .Dispose();
        _cluster[0].Disk.Crash(CrashLoss.All);

        starts[0] = _joining.Start(_cluster[0]);

        AssertOneCluster(starts);
        Assert.Equal(founder.ClusterId, _cluster[1].Running.ClusterId);
    }

    private Task<Member>[] StartAll(JoinSettings? settings = null) =>
        [.. _cluster.Machines.Select(machine => _joining.Start(machine, settings))];

    private void AssertRefused(Task<int> request, string reason, bool isTransient = true)
    {
        var refusal = Assert.Throws<EtcdException>(() => _cluster.Wait(request));
        Assert.Contains(reason, refusal.Message);
        Assert.Equal(isTransient, refusal.IsTransient);
    }

    private void AssertOneCluster(Task<Member>[] starts)
    {
        foreach ((VirtualMember machine, Task<Member> start) in _cluster.Machines.Zip(starts))
        {
            _joining.Finish(machine, start);
        }

        _cluster.Put(_cluster[0], "key", "value");
        Assert.All(_cluster.Machines, machine => Assert.Equal("value", _cluster.Get(machine, "key")));
        Assert.Equal(3, _cluster[0].Running.Cluster.ToConfState().Voters.Count());
    }
}
