using Quorate.Mvcc.Backing;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Start.Recovery;

/// <summary>Gives a database all writes of its log, so that a recovered cluster can begin with a snapshot of it.</summary>
/// <remarks>
/// The revision is raised after those writes, because a transaction among them may compare revisions. And the snapshot must
/// replace the old entries, because a new member that replayed them would miss the raise.
/// </remarks>
/// <param name="skipped">Receives the index of an entry that cannot be read.</param>
internal sealed class RecoveredDatabase(Backend backend, MarkerFile skipped)
{
    /// <summary>Returns a membership in which the recovered member is a voter, whatever it was before.</summary>
    public static ClusterView WithVoter(ClusterView view, ClusterMember own) => view with
    {
        Members = new Dictionary<ulong, ClusterMember>(view.Members) { [own.Id] = own with { IsLearner = false } },
        Removed = view.Removed.Where(id => id != own.Id).ToHashSet(),
    };

    /// <summary>Commits the database. Returns its snapshot, which the caller must save, and the membership in it.</summary>
    /// <param name="members">The membership after all changes among the entries.</param>
    /// <param name="pending">The entries after the database's consistent index.</param>
    /// <param name="position">The index and the term of the snapshot.</param>
    /// <param name="revision">The raised revision; null to keep the revision and its history.</param>
    public (Snapshot Snapshot, ClusterView Members) Write(ClusterView members, IEnumerable<Entry> pending,
        (ulong Index, ulong Term) position, long? revision)
    {
        ConfState configuration = members.ToConfState();
        var cluster = new ClusterStore(members.ClusterId, backend, int.MaxValue);
        cluster.Adopt(V2Membership.Of(members));
        OfflineApplier.Apply(backend, cluster, pending, skipped);
        if (revision is { } raised)
        {
            RestoredMember.RaiseRevision(backend, raised);
        }

        backend.Put(Buckets.Meta, MetaKeys.ConfState, ConfStateJson.Encode(configuration));
        backend.SetConsistentIndex(position.Index, position.Term);
        backend.Commit();
        var metadata = new SnapshotMetadata(position.Index, position.Term, configuration);
        return (new Snapshot(metadata, V2Membership.Of(cluster.View).ToJson()), cluster.View);
    }
}
