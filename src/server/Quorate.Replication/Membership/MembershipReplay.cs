using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Storage.Schema;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Membership;

/// <summary>
/// Restores the membership in data that etcd up to 3.5 has written. These versions keep the membership in the snapshot's
/// document, which is the JSON in the snapshot file, and in the log after it. Their databases lack the client URLs, and after a
/// restore with the tools of 3.4 they still list the old cluster (spec 05 §7, §13.3). Whether a member is a learner is taken from
/// Raft's configuration. The reason is that after an update of a learner's URLs, old patch releases store it as a voter in the
/// document and in the database, while their Raft still treats it as a learner (spec 04 §8.6).
/// </summary>
internal static class MembershipReplay
{
    /// <summary>Reads the membership again after the database of a received snapshot was installed.</summary>
    public static void Reload(ClusterStore cluster, Backend backend, Snapshot snapshot)
    {
        V2Membership? document =
            HasWholeMembership(backend, snapshot) || snapshot.Data.Length == 0 ? null : V2Membership.Parse(snapshot.Data);

        // Take the roles of the members from the snapshot only if the membership is as of the snapshot's index. A database that
        // is ahead of its snapshot may contain a later promotion, which the snapshot's roles would undo.
        bool isAtSnapshot = document is not null || backend.ConsistentIndex <= snapshot.Metadata.Index;
        cluster.Reload(backend, document, isAtSnapshot ? snapshot.Metadata.ConfState : ConfState.Empty);
    }

    /// <summary>
    /// Whether the members in the database can be trusted although the file of the last snapshot is lost. The log's record of
    /// that snapshot also lists the members. After allowing for the changes in later entries, the database must have the same
    /// members in the same roles. That check fails for the records of etcd 3.4, which list no members, and where an old patch
    /// release has stored a promoted voter as a learner, or an updated learner as a voter.
    /// </summary>
    /// <param name="laterEntries">The entries after the snapshot whose effects are in the database.</param>
    public static bool IsKnownWithoutDocument(ClusterView stored, WalSnapshot snapshot, IEnumerable<Entry> laterEntries)
    {
        if (snapshot.ConfState is not { } state)
        {
            return false;
        }

        ulong[] recorded = [.. state.Voters, .. state.Learners];
        ILookup<ConfChangeType, ulong> changed = ChangedMembers(laterEntries);
        IEnumerable<ulong> added = changed[ConfChangeType.AddNode].Concat(changed[ConfChangeType.AddLearnerNode]);
        IEnumerable<ulong> voters = state.Voters.Concat(changed[ConfChangeType.AddNode]);
        return stored.Members.Keys.Except(recorded).All(added.Contains)
            && recorded.Except(stored.Members.Keys).All(changed[ConfChangeType.RemoveNode].Contains)
            && stored.Sorted.All(member => member.IsLearner != voters.Contains(member.Id));
    }

    /// <summary>
    /// Whether a log names members, but none that the database lists or has removed. A database knows every member that its log
    /// had up to the database's index, even if it does not know its own member yet. Clusters with equal ids cannot be told apart.
    /// </summary>
    /// <param name="own">The id of the member that has written the log.</param>
    public static bool IsOfAnotherCluster(ClusterView stored, ulong own, WalSnapshot start, IEnumerable<Entry> entries)
    {
        ulong[] named = [.. start.ConfState?.Voters ?? [], .. ChangedMembers(entries).SelectMany(ids => ids)];
        return named.Length > 0 && stored.Members.Count > 0
            && named.Append(own).All(id => stored.StatusOf(id) == MemberIdStatus.Unlisted);
    }

    /// <summary>
    /// Returns the listed members that are neither in Raft's configuration at the snapshot nor added or removed by a later entry.
    /// The restore tool of 3.4 leaves the members of the old cluster in the database. etcd 3.6 lists them again, but its Raft
    /// takes the voters from the snapshot, whereas Quorate takes them from the list.
    /// </summary>
    /// <param name="snapshot">The snapshot before the first entry of the log; null if the log is complete.</param>
    public static ClusterMember[] FindFormerMembers(ClusterView listed, Snapshot? snapshot, IEnumerable<Entry> entries)
    {
        ConfState configuration = snapshot?.Metadata.ConfState ?? ConfState.Empty;
        HashSet<ulong> changed =
            [.. ChangedMembers(entries).Where(ids => ids.Key != ConfChangeType.UpdateNode).SelectMany(ids => ids)];
        return [.. listed.Sorted.Where(member => !configuration.Contains(member.Id) && !changed.Contains(member.Id))];
    }

    /// <summary>
    /// Restores the membership at the database's index when a member restarts. Corrections go into the database's batch in
    /// memory, and reach the file only if a member runs and commits them.
    /// </summary>
    /// <param name="snapshot">The snapshot before the first entry of the log; null if the log is complete.</param>
    public static void Restore(ClusterStore cluster, Backend backend, Snapshot? snapshot, IReadOnlyList<Entry> entries)
    {
        ConfState configuration = snapshot?.Metadata.ConfState ?? ConfState.Empty;
        IEnumerable<Entry> applied = entries.TakeWhile(entry => entry.Index <= backend.ConsistentIndex);
        ConfState stored = ConfStateJson.Decode(backend.ReadMeta(MetaKeys.ConfState));
        if (HasWholeMembership(backend, snapshot) && !HasMembersFromBeforeRestore(cluster, backend, snapshot))
        {
            cluster.AdoptRoles(new ConfState { Learners = NeverPromoted(configuration, applied, stored) });
            return;
        }

        ClusterView outcome = cluster.View;
        cluster.Adopt(snapshot is { Data.Length: > 0 } ? V2Membership.Parse(snapshot.Data) : new V2Membership([], [], null));
        cluster.AdoptRoles(configuration);
        foreach (Entry entry in applied)
        {
            if (entry.Type == EntryType.ConfChange)
            {
                Replay(cluster, RaftWire.DecodeConfChange(entry.Data), outcome, stored);
            }
            else if (EntryPayload.ReadMembership(entry.Data) is { } request)
            {
                Apply(cluster, request);
            }
        }
    }

    /// <summary>
    /// Repeats a change that the member has applied before. An old patch release takes a learner whose URLs were updated for a
    /// voter, so it refuses to promote it, and does not count it against the limit of learners. The log does not show that, so
    /// the database decides.
    /// </summary>
    /// <param name="outcome">The members in the database.</param>
    /// <param name="stored">Raft's configuration in the database.</param>
    private static void Replay(ClusterStore cluster, ConfChange change, ClusterView outcome, ConfState stored)
    {
        ulong id = change.NodeId;
        EtcdException? error = cluster.Validate(change, out ClusterMember? member, out bool isPromotion);
        bool wasApplied = error switch
        {
            null when isPromotion && cluster.LearnersCalledVoters.Contains(id) =>
                stored.Voters.Contains(id) || outcome.Removed.Contains(id),
            null => true,
            _ => error.Kind == EtcdErrorKind.TooManyLearners && outcome.StatusOf(id) != MemberIdStatus.Unlisted,
        };
        if (wasApplied)
        {
            cluster.Apply(change, member, isPromotion);
        }
    }

    /// <summary>
    /// Returns the members that are learners in a snapshot's configuration or are added as learners by the entries after it,
    /// except those that these entries promote.
    /// </summary>
    /// <param name="stored">
    /// Raft's configuration in the database. If it still has a member as a learner, any promotion of that member in the entries
    /// was refused.
    /// </param>
    private static ulong[] NeverPromoted(ConfState configuration, IEnumerable<Entry> laterEntries, ConfState stored)
    {
        ILookup<ConfChangeType, ulong> changed = ChangedMembers(laterEntries);
        return [.. configuration.Learners.Concat(changed[ConfChangeType.AddLearnerNode])
            .Except(configuration.Voters).Except(changed[ConfChangeType.AddNode].Except(stored.Learners))];
    }

    private static ILookup<ConfChangeType, ulong> ChangedMembers(IEnumerable<Entry> entries) => entries
        .Where(entry => entry.Type == EntryType.ConfChange)
        .Select(entry => RaftWire.DecodeConfChange(entry.Data))
        .ToLookup(change => change.Type, change => change.NodeId);

    /// <summary>
    /// Whether the database has the complete membership. It does from etcd 3.6 on, and only those versions write a storage
    /// version into it. The exception is a newer database that was restored and then run by 3.5, which leaves the storage version
    /// in place. Such a database is recognized because no member in it has client URLs.
    /// </summary>
    private static bool HasWholeMembership(Backend backend, Snapshot? snapshot) =>
        backend.ReadMeta(MetaKeys.StorageVersion).Length > 0 && (snapshot is not { Data.Length: > 0 } || HasClientUrls(backend));

    private static bool HasClientUrls(Backend backend) =>
        backend.ReadAll(Buckets.Members).Any(row => row.Value.AsSpan().IndexOf("\"clientURLs\":[\""u8) >= 0);

    /// <summary>
    /// Whether the database still lists the members of the cluster from before a restore. The restore tool of 3.4 leaves them
    /// there, even in the database of a newer version. Only a restore makes a snapshot of term 1. If nothing was applied since,
    /// no member of the new cluster has published its client URLs yet, so a member that has some must be an old one.
    /// </summary>
    private static bool HasMembersFromBeforeRestore(ClusterStore cluster, Backend backend, Snapshot? snapshot) =>
        snapshot is { Metadata.Term: 1, Data.Length: > 0 } && backend.ConsistentIndex <= snapshot.Metadata.Index
        && cluster.View.Members.Values.Any(member => member.HasPublished);

    private static void Apply(ClusterStore cluster, InternalRaftRequest request)
    {
        if (request.ClusterMemberAttrSet is { } attributes)
        {
            cluster.SetAttributes(attributes.MemberID, attributes.MemberAttributes?.Name ?? "",
                [.. attributes.MemberAttributes?.ClientUrls ?? []]);
        }
        else if (request.ClusterVersionSet is { } version && EtcdVersion.ParseMinor(version.Ver) is { } minor)
        {
            cluster.SetVersion(minor);
        }
    }
}
