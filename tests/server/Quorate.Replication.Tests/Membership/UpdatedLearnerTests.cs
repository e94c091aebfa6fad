using Quorate.Mvcc.Backing;
using Quorate.Raft.Messages;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Tests.Membership;

/// <summary>
/// Old patch releases of etcd have a bug: updating a learner's URLs marks it as a voter in the database, although it remains a
/// learner in Raft. These tests load data with that defect. In Raft, member 1 is a voter and member 2 is a learner.
/// </summary>
public sealed class UpdatedLearnerTests : IDisposable
{
    private const ulong SnapshotIndex = 5;

    private static readonly ClusterMember[] s_stored =
    [
        new(1, ["http://a:2380"], "a", ["http://a:2379"], IsLearner: false),
        new(2, ["http://b:2380"], "b", ["http://b:2379"], IsLearner: false),
    ];

    private static readonly Snapshot s_snapshot = new(
        new SnapshotMetadata(SnapshotIndex, 2, new ConfState { Voters = [1], Learners = [2] }),
        new V2Membership(s_stored, [], null).ToJson());

    private readonly MemberOptions _options = new VirtualCluster("a")[0].Options(joins: false);
    private readonly Backend _backend;

    public UpdatedLearnerTests() => _backend = Backend.Open(_options.Files, "/db");

    public void Dispose() => _backend.Dispose();

    [Theory]
    [InlineData(null)]
    [InlineData("3.6.0")]
    public void Voters_and_learners_are_read_from_the_Raft_configuration_of_the_snapshot_at_startup(string? storageVersion)
    {
        ClusterStore cluster = Fill(_backend, storageVersion, SnapshotIndex);

        MembershipReplay.Restore(cluster, _backend, s_snapshot, []);

        AssertIsLearner(cluster);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("3.6.0")]
    public void Voters_and_learners_are_read_from_the_Raft_log_at_startup_if_there_is_no_snapshot(string? storageVersion)
    {
        ClusterStore cluster = Fill(_backend, storageVersion, 3);

        MembershipReplay.Restore(cluster, _backend, null,
        [
            Change(1, ConfChangeType.AddNode, 1, s_stored[0].ToJson()),
            Change(2, ConfChangeType.AddLearnerNode, 2, (s_stored[1] with { IsLearner = true }).ToJson()),
            Change(3, ConfChangeType.UpdateNode, 2, s_stored[1].ToJson()),
        ]);

        AssertIsLearner(cluster);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("3.6.0")]
    public void A_learner_is_a_voter_at_startup_if_a_log_entry_after_the_snapshot_promotes_it(string? storageVersion)
    {
        ClusterStore cluster = Fill(_backend, storageVersion, SnapshotIndex + 1);
        StoreConfiguration(new ConfState { Voters = [1, 2] });

        MembershipReplay.Restore(cluster, _backend, s_snapshot,
            [Change(SnapshotIndex + 1, ConfChangeType.AddNode, 2, [.. """{"id":2,"isPromote":true}"""u8])]);

        Assert.Equal([1UL, 2UL], cluster.View.ToConfState().Voters);
    }

    /// <summary>The database is that of etcd 3.4, which stores no Raft ConfState that would show the outcome.</summary>
    [Fact]
    public void A_promotion_is_replayed_at_startup_if_an_update_with_the_learner_flag_came_before_it()
    {
        ClusterStore cluster = Fill(_backend, null, SnapshotIndex + 2);

        MembershipReplay.Restore(cluster, _backend, s_snapshot,
        [
            Change(SnapshotIndex + 1, ConfChangeType.UpdateNode, 2, (s_stored[1] with { IsLearner = true }).ToJson()),
            Change(SnapshotIndex + 2, ConfChangeType.AddNode, 2, [.. """{"id":2,"isPromote":true}"""u8]),
        ]);

        Assert.Equal([1UL, 2UL], cluster.View.ToConfState().Voters);
    }

    /// <param name="storesConfiguration">Whether the database holds the Raft ConfState. etcd 3.4 does not store it.</param>
    [Theory]
    [InlineData(null, false)]
    [InlineData(null, true)]
    [InlineData("3.6.0", true)]
    public void A_rejected_promotion_does_not_take_effect_when_the_log_is_replayed_at_startup(
        string? storageVersion, bool storesConfiguration)
    {
        ClusterStore cluster = Fill(_backend, storageVersion, SnapshotIndex + 1);
        if (storesConfiguration)
        {
            StoreConfiguration(s_snapshot.Metadata.ConfState);
        }

        MembershipReplay.Restore(cluster, _backend, s_snapshot,
            [Change(SnapshotIndex + 1, ConfChangeType.AddNode, 2, [.. """{"id":2,"isPromote":true}"""u8])]);

        AssertIsLearner(cluster);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void WAL_replay_adds_a_learner_beyond_max_learners_only_if_the_database_lists_that_learner(bool wasAdded)
    {
        ClusterStore cluster = Fill(_backend, null, SnapshotIndex + 1);
        var second = new ClusterMember(3, ["http://c:2380"], "", [], IsLearner: true);
        cluster.Adopt(new V2Membership(wasAdded ? [.. s_stored, second] : s_stored, [], null));

        MembershipReplay.Restore(cluster, _backend, s_snapshot,
            [Change(SnapshotIndex + 1, ConfChangeType.AddLearnerNode, 3, second.ToJson())]);

        Assert.Equal(wasAdded, cluster.View.Members.ContainsKey(3));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("3.6.0")]
    public void Voters_and_learners_are_read_from_the_Raft_configuration_of_a_received_snapshot(string? storageVersion)
    {
        using (Backend received = Backend.Open(_options.Files, "/received"))
        {
            Fill(received, storageVersion, SnapshotIndex);
        }

        var cluster = new ClusterStore(1, _backend, 1);
        var announced = new List<ConfState>();
        cluster.Changed += (_, after) => announced.Add(after.ToConfState());

        new ReplicatedState(_backend, cluster, _options, new MemberLogger(null), id: 1).Restore(s_snapshot, "/received");

        AssertIsLearner(cluster);
        Assert.Equal([s_snapshot.Metadata.ConfState], announced);
    }

    [Fact]
    public void A_disputed_learner_stays_disputed_after_a_snapshot_of_a_member_that_lists_it_as_a_learner()
    {
        ClusterStore cluster = Fill(_backend, "3.6.0", SnapshotIndex);
        cluster.AdoptRoles(s_snapshot.Metadata.ConfState);
        using Backend received = Backend.Open(_options.Files, "/received");
        new ClusterStore(1, received, 1).Adopt(V2Membership.Of(cluster.View));

        cluster.Reload(received, null, s_snapshot.Metadata.ConfState);

        Assert.Equal([2UL], new ClusterStore(1, received, 1).View.DisputedLearners);
    }

    private void StoreConfiguration(ConfState state)
    {
        _backend.Put(Buckets.Meta, MetaKeys.ConfState, ConfStateJson.Encode(state));
        _backend.Commit();
    }

    private void AssertIsLearner(ClusterStore cluster)
    {
        Assert.Equal(s_snapshot.Metadata.ConfState, cluster.View.ToConfState());
        Assert.Equal([2UL], cluster.LearnersCalledVoters);
        _backend.Commit();
        Assert.Equal(s_snapshot.Metadata.ConfState, new ClusterStore(1, _backend, 1).View.ToConfState());
    }

    private static ClusterStore Fill(Backend backend, string? storageVersion, ulong index)
    {
        var cluster = new ClusterStore(1, backend, 1);
        cluster.Adopt(new V2Membership(s_stored, [], null));
        if (storageVersion is not null)
        {
            backend.Put(Buckets.Meta, MetaKeys.StorageVersion, System.Text.Encoding.ASCII.GetBytes(storageVersion));
        }

        backend.SetConsistentIndex(index, 2);
        backend.Commit();
        return cluster;
    }

    private static Entry Change(ulong index, ConfChangeType type, ulong id, byte[] context) =>
        new(2, index, EntryType.ConfChange, RaftWire.Encode(new ConfChange(0, type, id, context)));
}
