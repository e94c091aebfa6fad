using Quorate.Mvcc.Backing;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Server.Replication;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Tests.Membership;

/// <summary>Tests starting a member that was restored from a backup and has then lost its .snap file.</summary>
public sealed class LostSnapshotFileTests
{
    private readonly VirtualCluster _cluster = new("a");
    private readonly MemberOptions _options;
    private readonly string _snapshots;

    public LostSnapshotFileTests()
    {
        _options = _cluster[0].Options(joins: false);
        _snapshots = Path.GetDirectoryName(_options.DatabasePath)!;
        IFileSystem files = _options.Files;
        files.CreateDurableDirectory(_snapshots);
        Backend.Open(files, _options.DatabasePath).Dispose();
        RestoredMember.Write(files, _snapshots, _options.LogDirectory, 1,
            [new(1, [_cluster[0].PeerUrl], "a", [], false), new(2, ["http://10.0.0.2:2380"], "b", [], false)], 0, (_, _) => { });
        files.Delete($"{_snapshots}/0000000000000001-0000000000000002.snap");
    }

    [Fact]
    public void A_member_starts_without_its_snap_file_if_its_database_and_its_WAL_list_the_same_members()
    {
        _cluster[0].Start();

        Assert.Equal([1UL, 2UL], _cluster[0].Running.Cluster.Sorted.Select(member => member.Id));
    }

    /// <summary>
    /// The member list in the database cannot be trusted without the .snap file, because the restore tool of etcd 3.4 leaves the
    /// members of the old cluster in that list.
    /// </summary>
    [Fact]
    public void A_member_without_its_snap_file_fails_to_start_if_its_database_lists_fewer_members_than_its_WAL()
    {
        using (Backend backend = Backend.Open(_options.Files, _options.DatabasePath))
        {
            backend.Delete(Buckets.Members, [.. "2"u8]);
            backend.Put(Buckets.Members, [.. "1"u8],
                new ClusterMember(1, [_cluster[0].PeerUrl], "a", ["http://a"], false).ToJson());
            backend.Commit();
        }

        BootstrapException error = Assert.Throws<BootstrapException>(() => _cluster[0].Start());

        Assert.Contains($"{_snapshots}/0000000000000001-0000000000000002.snap is missing", error.Message);
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData(ConfChangeType.UpdateNode, false)]
    [InlineData(ConfChangeType.AddNode, true)]
    internal void A_member_without_its_snap_file_trusts_a_learner_promotion_in_its_database_only_if_the_WAL_has_it_too(
        ConfChangeType? later, bool isTrusted)
    {
        Dictionary<ulong, ClusterMember> members =
            new ulong[] { 1, 2 }.ToDictionary(id => id, id => new ClusterMember(id, [], "name", [], IsLearner: false));
        var snapshot = new WalSnapshot(5, 2, new ConfState { Voters = [1], Learners = [2] });
        Entry[] entries =
            later is { } type ? [new(2, 6, EntryType.ConfChange, RaftWire.Encode(new ConfChange(0, type, 2, default)))] : [];

        var view = new ClusterView(1, members, new HashSet<ulong>(), null, null);
        Assert.Equal(isTrusted, MembershipReplay.IsKnownWithoutDocument(view, snapshot, entries));
    }

    [Theory]
    [InlineData("1 2", null, "", false)]
    [InlineData("1 2 3", "1 2", "", false)]
    [InlineData("1 2 3", "1 2", "AddNode 3", true)]
    [InlineData("1 2 3", "1 2", "AddLearnerNode 3", false)]
    [InlineData("1", "1 2", "RemoveNode 2", true)]
    [InlineData("1", "1 2", "UpdateNode 2", false)]
    [InlineData("1 9", "1", "AddLearnerNode 9", true)]
    [InlineData("1 9", "1 9", "", false)]
    [InlineData("1 9", "1", "AddNode 9", false)]
    public void A_member_without_its_snap_file_trusts_the_member_list_in_its_database_only_if_it_matches_the_WAL(
        string stored, string? recorded, string change,
        bool isTrusted)
    {
        const ulong Learner = 9;
        static ulong[] Ids(string text) => [.. text.Split(' ').Select(ulong.Parse)];
        Dictionary<ulong, ClusterMember> members =
            Ids(stored).ToDictionary(key => key, key => new ClusterMember(key, [], "name", ["http://client"], key == Learner));
        var snapshot = new WalSnapshot(5, 2, recorded is null ? null : new ConfState { Voters = [.. Ids(recorded)] });
        var entries = new List<Entry>();
        if (change.Split(' ') is [string type, string id])
        {
            var later = new ConfChange(0, Enum.Parse<ConfChangeType>(type), Ids(id)[0], default);
            entries.Add(new Entry(2, 6, EntryType.ConfChange, RaftWire.Encode(later)));
        }

        var view = new ClusterView(1, members, new HashSet<ulong>(), null, null);
        Assert.Equal(isTrusted, MembershipReplay.IsKnownWithoutDocument(view, snapshot, entries));
    }
}
