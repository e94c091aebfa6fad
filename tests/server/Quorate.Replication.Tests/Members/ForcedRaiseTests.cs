using Google.Protobuf;
using Quorate.Mvcc;
using Quorate.Protocol;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Server.Replication;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Replication.Tests.Members;

/// <summary>A start with --force-new-cluster raises the revision and the term of a member that may lack writes.</summary>
public sealed class ForcedRaiseTests
{
    private const long Margin = 1_000_000_000;
    private const string Database = "/data/member/snap/db";

    private VirtualCluster _cluster = null!;
    private VirtualMember _survivor = null!;

    /// <summary>The highest revision and term that clients of the old cluster have seen.</summary>
    private (long Revision, ulong Term) _seen;

    [Fact]
    public void A_lagging_survivor_repeats_no_revision_or_term_and_compacts_the_earlier_ones()
    {
        LoseQuorum("3.7");

        Force();

        AssertRaised();
        Assert.Equal(_survivor.Running.Keyspace.Revision, _survivor.Running.Keyspace.CompactedRevision);
        Assert.Null(_cluster.Get(_survivor, "missed"));
        Assert.Contains(_survivor.Lines, line => line.StartsWith("warn raised the revision", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("a")]
    [InlineData("a", "b")]
    public void A_member_that_was_in_every_quorum_keeps_its_revisions(params string[] names)
    {
        _cluster = VirtualCluster.Started(names);
        _cluster.Put(_survivor = _cluster[0], "key", "value");
        _cluster.RunFor(TimeSpan.FromSeconds(3));
        _cluster.Machines.ForEach(machine => machine.Crash());

        Force();

        Assert.Equal(2, _survivor.Running.Keyspace.Revision);
        Assert.InRange(_survivor.Running.Term, 2UL, 9UL);
    }

    [Fact]
    public void A_learner_beside_one_voter_may_lag_too()
    {
        _cluster = VirtualCluster.Started("a");
        _survivor = Join("b", _cluster[0]);
        _cluster.Machines.ForEach(machine => machine.Crash());

        Force();

        Assert.InRange(_survivor.Running.Keyspace.Revision, Margin, long.MaxValue);
    }

    [Fact]
    public void A_repeated_start_does_not_raise_again()
    {
        LoseQuorum("3.7");
        Force();
        long raised = _survivor.Running.Keyspace.Revision;
        _cluster.Put(_survivor, "after", "1");
        _survivor.Crash();

        Force();

        AssertRaised();
        Assert.Equal((raised + 1, raised), (_survivor.Running.Keyspace.Revision, _survivor.Running.Keyspace.CompactedRevision));
    }

    /// <summary>Up to 3.5, a start reads the membership from the log, and from 3.6 on from the database.</summary>
    [Theory]
    [InlineData("3.5")]
    [InlineData("3.7")]
    public void A_crash_at_any_write_loses_nothing_and_the_next_forced_start_finishes_the_recovery(string version)
    {
        LoseQuorum(version);
        Dictionary<string, int> outcomes = [];

        foreach (SimulatedDisk crashed in CrashAtEveryWrite())
        {
            SimulatedDisk copy = _survivor.Disk = crashed.Copy(1);
            string outcome = StartWithoutFlag();
            outcomes[outcome] = outcomes.GetValueOrDefault(outcome) + 1;
            copy.Discard();

            _survivor.Disk = crashed;
            Force();
            AssertRaised();
            AssertThatNewMemberAgrees();
            _survivor.Crash();
            crashed.Discard();
        }

        Assert.Equal(["fenced", "recovered", "unchanged"], outcomes.Keys.Order());
    }

    /// <summary>The database takes so many bytes in several commits, between which the member may crash.</summary>
    [Fact]
    public void A_crash_in_the_middle_of_a_long_log_applies_no_entry_twice()
    {
        const int LargeWrites = 36;
        LoseQuorum("3.7", LargeWrites);
        SimulatedDisk disk = _survivor.Disk;
        int syncs = 0;
        bool isFenced = false;
        disk.Operating = operation =>
        {
            // A commit syncs its pages and then its root, so the third sync belongs to the second commit.
            isFenced |= operation.Contains("/member/history", StringComparison.Ordinal);
            if (isFenced && operation == $"sync {Database}" && ++syncs == 3)
            {
                disk.CrashAfter(0);
            }
        };
        Assert.Throws<SimulatedCrashException>(Force);
        disk.Operating = null;
        disk.Crash(CrashLoss.All);
        using (var backend = Mvcc.Backing.Backend.Open(disk.Mount(), Database))
        {
            Assert.InRange(backend.ConsistentIndex, (ulong)LargeWrites / 2, (ulong)LargeWrites + 10);
            Assert.InRange(backend.ConsistentTerm, 2UL, _seen.Term);
        }

        Force();

        AssertRaised();
        Assert.Equal(LargeWrites, Read("large").Version);
    }

    [Fact]
    public void A_database_that_is_ahead_of_its_log_is_refused_before_anything_is_raised()
    {
        _cluster = VirtualCluster.Started("a", "b", "c");
        _survivor = _cluster[0];
        SimulatedDisk earlier = _survivor.Disk.Copy(1);
        earlier.Crash(CrashLoss.None);
        _cluster.Put(_survivor, "key", "value");
        _survivor.Stop();
        CopyDatabase(_survivor.Disk, earlier);
        _survivor.Disk = earlier;

        Assert.Contains("the end of the log is lost", Assert.Throws<BootstrapException>(Force).Message);
        Assert.Null(_survivor.Options(joins: false).Record.Lineage.ReadFence());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Only_a_member_at_its_stored_peer_URL_reports_that_the_dropped_voters_go_on(bool isCopy)
    {
        _cluster = VirtualCluster.Started("a", "b", "c");
        _cluster.RunFor(TimeSpan.FromSeconds(3));
        _survivor = _cluster[0];
        _survivor.Crash();
        _cluster.Loses = _ => true;
        if (isCopy)
        {
            _survivor.PeerUrl = "http://10.0.0.9:2380";
        }

        Force();
        _cluster.RunFor(TimeSpan.FromSeconds(11));

        Assert.Equal(!isCopy, _survivor.Running.Verdict.Concerns.Any(each => each.Kind == ConcernKind.OtherCluster));
    }

    private static void CopyDatabase(SimulatedDisk from, SimulatedDisk to)
    {
        using IFile source = from.Mount().Open(Database, OpenMode.Read);
        using IFile target = to.Mount().Open(Database, OpenMode.ReadWrite);
        var content = new byte[source.Length];
        source.Read(0, content);
        target.Write(0, content);
        target.Sync();
    }

    /// <summary>
    /// Leaves one of three voters. It has missed writes and a term, and its database lacks the end of its log: two writes, the
    /// addition of a learner, and a transaction that succeeds only at the revisions of the old cluster.
    /// </summary>
    private void LoseQuorum(string version, int largeWrites = 0)
    {
        _cluster = new VirtualCluster("a", "b", "c");
        _cluster.Machines.ForEach(machine => machine.CompatVersion = Version.Parse(version));
        _cluster.Machines.ForEach(machine => machine.Start());
        _cluster.RunFor(TimeSpan.FromSeconds(8));
        VirtualMember leader = _cluster.Leader;
        _survivor = _cluster.Machines.First(machine => machine != leader);
        _cluster.Put(leader, "counter", "1");
        _cluster.RunFor(TimeSpan.FromSeconds(3));

        _survivor.MayRun = loop => loop != "applier";
        _cluster.Put(leader, "counter", "2");
        _cluster.Wait(leader.Running.AddMemberAsync(["http://10.0.0.8:2380"], isLearner: true, default));
        _cluster.Put(leader, "counter", "3");
        var compare = new Compare { Key = Bytes("counter"), Target = Compare.Types.CompareTarget.Mod, ModRevision = 4 };
        var put = new RequestOp { RequestPut = new() { Key = Bytes("compared"), Value = Bytes("equal") } };
        _cluster.Wait(leader.Running.ProposeAsync(new() { Txn = new() { Compare = { compare }, Success = { put } } }, default)
            .AsTask());
        for (int count = 0; count < largeWrites; count++)
        {
            _cluster.Put(leader, "large", new string('v', 1 << 20));
        }

        _cluster.Settle();
        _survivor.Crash();
        _survivor.MayRun = null;
        leader.Crash();
        leader.Start();
        _cluster.Until(() => leader.Running.IsReady);
        for (int count = 0; count < 5; count++)
        {
            _cluster.Put(leader, "missed", $"{count}");
        }

        _seen = (leader.Running.Keyspace.Revision, leader.Running.Term);
        _cluster.RunningMachines.ToList().ForEach(machine => machine.Crash());
    }

    /// <summary>Forces the survivor, and returns what a crash at each of its writes would leave.</summary>
    private List<SimulatedDisk> CrashAtEveryWrite()
    {
        CrashLoss[] losses = Enum.GetValues<CrashLoss>();
        int writes = 0;
        List<SimulatedDisk> copies = [];
        SimulatedDisk disk = _survivor.Disk;
        disk.Operating = _ =>
        {
            // The short form takes the kinds of loss in turn.
            for (int kind = 0; kind < TestSize.Of(1, losses.Length); kind++)
            {
                copies.Add(disk.Copy(copies.Count));
                copies[^1].Crash(losses[(writes + kind) % losses.Length]);
            }

            writes++;
        };
        Force();
        disk.Operating = null;
        _survivor.Crash();
        return copies;
    }

    /// <summary>A member that still has its old peers must be as it was, because it could lead them.</summary>
    private string StartWithoutFlag()
    {
        _survivor.Adjust = options => options;
        try
        {
            _survivor.Start();
        }
        catch (BootstrapException refusal)
        {
            Assert.Equal(StartRefusals.UnfinishedRaise, refusal.Message);
            return "fenced";
        }

        _cluster.Settle();
        bool isAlone = _survivor.Running.Cluster.Members.Count == 1;
        Assert.Equal((isAlone, isAlone), (_survivor.Running.Keyspace.Revision > Margin, _survivor.Running.Term > Margin));
        _survivor.Crash();
        return isAlone ? "recovered" : "unchanged";
    }

    private void Force()
    {
        _survivor.Adjust = options => options with { ForceNewCluster = true };
        _survivor.Start();
        _cluster.Until(() => _survivor.Running.IsReady);
    }

    private void AssertRaised()
    {
        Member member = _survivor.Running;
        Assert.InRange(member.Keyspace.Revision, _seen.Revision + Margin, long.MaxValue);
        Assert.InRange(member.Term, _seen.Term + Margin, ulong.MaxValue);
        Assert.Equal((1, 3), (member.Cluster.Members.Count, member.Cluster.Removed.Count));
        Assert.Equal((3, 4, 5), (Read("counter").Version, Read("counter").ModRevision, Read("compared").ModRevision));
    }

    /// <summary>A member that got the old entries, instead of a snapshot, would miss the raise.</summary>
    private void AssertThatNewMemberAgrees()
    {
        VirtualMember added = Join($"d{_cluster.Machines.Count}", _survivor);
        _cluster.Put(added, "after", "1");
        Assert.Equal(_survivor.Running.Keyspace.Revision, added.Running.Keyspace.Revision);
        Assert.Equal("3", _cluster.Get(added, "counter"));
        added.Crash();
        _cluster.Machines.Remove(added);
    }

    private VirtualMember Join(string name, VirtualMember leader)
    {
        VirtualMember added = _cluster.AddMachine(name);
        added.CompatVersion = leader.CompatVersion;
        _cluster.InitialCluster = [(leader.Name, [leader.PeerUrl]), (name, [added.PeerUrl])];
        _cluster.Wait(leader.Running.AddMemberAsync([added.PeerUrl], isLearner: true, default));
        added.Start(joins: true);
        _cluster.Until(() => added.Running.IsReady);
        return added;
    }

    private Protocol.KeyValues.KeyValue Read(string key)
    {
        using RangeResult result = _survivor.Running.Keyspace.Range(new RangeRequest { Key = Bytes(key) });
        return Assert.Single(result.ToResponse().Kvs);
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
