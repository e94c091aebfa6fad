using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;

namespace Quorate.Replication.Tests.Members;

/// <summary>Members without threads cannot wait for free space: they end. So in these tests no write has to wait.</summary>
public sealed class FullDiskTests
{
    private const int Lease = 7;

    private static readonly string s_large = new('v', 500_000);
    private static readonly TimeSpan s_commit = TimeSpan.FromMilliseconds(100);

    private VirtualCluster _cluster = new("a");

    private VirtualMember First => _cluster[0];

    [Theory]
    [InlineData("range")]
    [InlineData("txn")]
    [InlineData("revoke")]
    [InlineData("expiry")]
    public void A_lone_member_refuses_tombstones_that_do_not_fit_and_gets_out_by_deleting_and_compacting(string route)
    {
        First.Disk.Capacity = 80 << 20;
        Start();
        Propose(new() { LeaseGrant = new() { ID = Lease, TTL = route == "expiry" ? 20 : 1000 } });
        int count = 0;
        while (Propose(new() { Put = new() { Key = KeyOf(count), Lease = Lease } }))
        {
            Assert.InRange(++count, 0, 200);
        }

        var all = new DeleteRangeRequest { Key = KeyOf(0), RangeEnd = KeyOf(count) };
        _cluster.RunFor(TimeSpan.FromSeconds(20));
        Assert.False(Propose(route switch
        {
            "range" => new() { DeleteRange = all },
            "txn" => new() { Txn = new() { Success = { new RequestOp { RequestDeleteRange = all } } } },
            _ => new() { LeaseRevoke = new() { ID = Lease } },
        }));

        int refusals = 0;
        for (int key = 0; key < count; key++)
        {
            while (!Propose(new() { DeleteRange = new() { Key = KeyOf(key) } }))
            {
                Assert.InRange(++refusals, 0, 3);
                Compact();
            }
        }

        Compact();
        _cluster.Until(() => First.Running.Alarms.Count == 0);
        Assert.NotEqual(0, refusals);
        Assert.True(Propose(new() { Put = new() { Key = KeyOf(0) } }));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_member_with_free_space_refuses_tombstones_that_do_not_fit_on_a_quorum(bool isOneSilent)
    {
        _cluster = new("a", "b", "c");
        _cluster[1].Disk.Capacity = _cluster[2].Disk.Capacity = 80 << 20;
        Start();
        int count = 0;
        while (Propose(new() { Put = new() { Key = KeyOf(count) } }))
        {
            Assert.InRange(++count, 0, 200);
        }

        _cluster[1].IgnoresQuestions = isOneSilent;
        Assert.False(Propose(new() { DeleteRange = new() { Key = KeyOf(0), RangeEnd = KeyOf(count) } }));
        Assert.True(Propose(new() { DeleteRange = new() { Key = KeyOf(0), RangeEnd = KeyOf(3) } }));
    }

    [Theory]
    [InlineData("put", "etcdserver: no leader")]
    [InlineData("add", "etcdserver: unhealthy cluster")]
    [InlineData("remove", "etcdserver: unhealthy cluster")]
    public void A_follower_that_waits_for_free_space_sends_clients_elsewhere_and_counts_for_no_quorum(string call, string error)
    {
        _cluster = VirtualCluster.Started("a", "b", "c");
        _cluster.RunFor(TimeSpan.FromSeconds(6));
        VirtualMember[] followers = [.. _cluster.Machines.Except([_cluster.Leader])];
        DiskFullRetry wait = followers[0].Running.Options.Disk!.Wait;
        wait.Pause = () => true;
        Exception? refusal = null;
        wait.Retry(new IOException("full"), () =>
        {
            refusal = wait.Reason is null ? null : Record.Exception(() => _cluster.Wait(Call()));
            return wait.Reason is not null;
        });
        Assert.Equal(error, refusal?.Message);

        Task Call() => call switch
        {
            "put" => _cluster.Propose(followers[0], "key", "value"),
            "add" => _cluster.Leader.Running.AddMemberAsync(["http://10.0.0.9:2380"], isLearner: false, CancellationToken.None),
            _ => _cluster.Leader.Running.RemoveMemberAsync(followers[1].Running.Id, CancellationToken.None),
        };
    }

    [Fact]
    public void A_start_deletes_the_applied_log_before_it_applies_the_rest()
    {
        Start();
        for (int count = 0; count < 250; count++)
        {
            First.MayRun = count < 220 ? null : name => name != "committer";
            _cluster.Put(First, $"{count}", s_large);
        }

        long size = First.Running.Backend.Size;
        First.Crash(CrashLoss.None);
        First.MayRun = null;
        using (IFile database = First.Disk.Mount().Open("/data/member/snap/db", OpenMode.ReadWrite))
        {
            // A real disk has not allocated the end of the database.
            database.SetLength(size);
        }

        First.Disk.Capacity = First.Disk.Used;
        First.Start();
        First.Crash();
        Start();
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal(251, First.Running.Keyspace.Revision);
        Assert.True(Propose(new() { DeleteRange = new() { Key = ByteString.CopyFromUtf8("249") } }));
    }

    [Fact]
    public void A_neighbor_that_takes_all_free_space_leaves_the_log_more_than_the_two_segments_of_etcd()
    {
        Start();
        for (int count = 0; count < 270; count++)
        {
            _cluster.Put(First, "key", s_large);
            First.Disk.Capacity = count < 10 ? long.MaxValue : First.Disk.Used;
            Propose(new() { Compaction = new() { Revision = First.Running.Keyspace.Revision } });
        }

        Assert.Empty(First.Running.Alarms);
    }

    [Fact]
    public void A_disk_that_fills_at_once_raises_no_alarm_while_the_log_has_segments_to_release()
    {
        Start();
        for (int count = 0; count < 140; count++)
        {
            _cluster.Put(First, "key", s_large);
            Propose(new() { Compaction = new() { Revision = First.Running.Keyspace.Revision } });
        }

        First.Disk.Capacity = First.Disk.Used;
        _cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.All(Enumerable.Range(0, 5), _ => Assert.True(Propose(new() { Put = new() { Key = ByteString.CopyFrom(1) } })));
    }

    [Fact]
    public void A_leader_with_a_full_disk_hands_over()
    {
        _cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember full = _cluster.Leader;
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        full.Disk.Capacity = full.Disk.Used + (4 << 20);
        _cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.True(full.Running.IsLeader);
        for (int count = 0; !full.Running.Options.Disk!.IsFull; count++)
        {
            Assert.InRange(count, 0, 300);
            _cluster.Put(full, "key", s_large);
            _cluster.RunFor(s_commit);
        }

        _cluster.Until(() => !full.Running.IsLeader);
    }

    [Fact]
    public void A_follower_with_little_free_space_stores_few_entries_ahead_of_its_applier()
    {
        _cluster = new("a", "b", "c");
        _cluster.Machines.ForEach(machine => machine.Disk.ReportedFree = 0);
        Start();
        VirtualMember slow = _cluster.Machines.First(machine => machine != _cluster.Leader);
        slow.MayRun = name => name != "applier";
        long before = slow.Disk.Used;
        for (int count = 0; count < 60; count++)
        {
            _cluster.Put(_cluster.Leader, "key", s_large);
        }

        Assert.InRange(slow.Disk.Used - before, 0, 16 << 20);
        slow.MayRun = null;
        _cluster.Until(() => slow.Running.Keyspace.Revision == 61);
    }

    private static ByteString KeyOf(int number) => ByteString.CopyFromUtf8($"{number:d3}{s_large}");

    private void Start()
    {
        _cluster.Machines.ForEach(machine => machine.Start());
        _cluster.Until(() => _cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
    }

    private void Compact()
    {
        Propose(new() { Compaction = new() { Revision = First.Running.Keyspace.Revision } });
        _cluster.Until(() => !First.Running.Keyspace.IsCompacting);
        _cluster.RunFor(TimeSpan.FromSeconds(2));
    }

    /// <summary>Returns false if the request is refused for lack of space.</summary>
    private bool Propose(InternalRaftRequest request)
    {
        try
        {
            _cluster.Wait(First.Running.ProposeAsync(request, CancellationToken.None).AsTask());
            _cluster.RunFor(s_commit);
            return true;
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.NoSpace)
        {
            return false;
        }
    }
}
