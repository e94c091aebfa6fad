using System.Text;
using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>Creates the files of a member whose new cluster starts from a snapshot of another cluster (spec 05 §13.3).</summary>
internal static class RestoredMember
{
    /// <summary>The directory beside "member" in which "etcdutl snapshot restore" works until all files are complete.</summary>
    public const string UnfinishedDirectory = "member.restoring";

    /// <summary>
    /// Turns the database in a snapshot directory into that of a member of a new cluster: replaces the old members, and creates a
    /// log that begins with the new ones. It stores the new lineage beside the snapshot directory; members that are restored from
    /// the same state with the same options get the same one.
    /// </summary>
    /// <param name="own">The id of the restored member.</param>
    /// <param name="bump">
    /// A number to add to the revision, so that existing watchers notice that the store was replaced; 0 adds nothing.
    /// </param>
    /// <param name="tell">Receives log lines about the progress.</param>
    /// <param name="isUnique">
    /// Whether no other host restores the same state, because the only member has a revision from the clock. That revision then
    /// identifies the lineage, which saves hashing every key.
    /// </param>
    /// <returns>The version of etcd that the data needs, if Quorate does not start on it; otherwise null.</returns>
    public static Version? Write(IFileSystem files, string snapshotDirectory, string walDirectory, ulong own,
        IEnumerable<ClusterMember> all, long bump,
        Action<string, (string Key, object? Value)[]> tell, bool isUnique = false)
    {
        ClusterMember[] members = [.. all.OrderBy(member => member.Id)];
        ulong cluster = MemberIds.OfCluster(members.Select(member => member.Id));
        ulong count = (ulong)members.Length;
        var state = new ConfState { Voters = [.. members.Select(member => member.Id)] };
        var view = new ClusterView(cluster, members.ToDictionary(member => member.Id, member => member with { Name = "" }),
            new HashSet<ulong>(), null, null);
        Version? unsupported;
        using (Backend backend = Backend.Open(files, $"{snapshotDirectory}/db"))
        {
            unsupported = DataVersion.FindUnsupported(backend);

            // Record the snapshot's member ids as the ancestors of the new lineage. Leave out the id that etcd's default flags
            // produce: many unrelated clusters have it, so it would make them look related.
            ulong common = MemberIds.OfMember(["http://localhost:2380"], "etcd-cluster");
            IEnumerable<string> former = backend.ReadAll(Buckets.Members).Concat(backend.ReadAll(Buckets.MembersRemoved))
                .Select(row => Encoding.ASCII.GetString(row.Key));
            ulong[] ancestors =
                [.. Lineage.ParseIds(string.Join(' ', former)).Except([common]).Order().Take(Lineage.MaxAncestors)];
            tell("Trimming membership information from the backend...", []);
            foreach (byte[] bucket in (byte[][])[Buckets.Members, Buckets.MembersRemoved])
            {
                foreach ((byte[] key, _) in backend.ReadAll(bucket))
                {
                    backend.Delete(bucket, key);
                }
            }

            if (bump > 0)
            {
                // Count from the last row, as etcd does, even if a compaction has removed later ones. Members that different
                // programs restore from one snapshot would otherwise start at different revisions.
                long latest = LastRow(backend);
                tell("bumping latest revision", [("latest-revision", latest), ("bump-amount", bump),
                    ("new-latest-revision", latest + bump)]);
                tell("marking revision compacted", [("revision", latest + bump)]);
                RaiseRevision(backend, latest + bump);
            }

            foreach (ClusterMember member in members)
            {
                tell("added member", [("cluster-id", cluster.ToString("x")), ("local-member-id", "0"),
                    ("added-peer-id", member.HexId),
                    ("added-peer-peer-urls", member.PeerUrls)]);
                backend.Put(Buckets.Members, Encoding.ASCII.GetBytes(member.HexId), member.ToJson());
            }

            backend.SetConsistentIndex(count, 1);
            backend.Commit();

            // The digest includes only whether the revision was bumped. The amount is already part of the current revision, which
            // the digest covers.
            byte[] options = [.. MetaKeys.Encode(cluster), (byte)Math.Sign(bump)];
            byte[] digest = isUnique
                ? [.. options, .. MetaKeys.Encode((ulong)LastRow(backend))]
                : StateDigest.Of(backend, options);
            new LineageFile(files, DurableDirectories.ParentOf(snapshotDirectory))
                .Write(Lineage.Restored(digest) with { Ancestors = ancestors });
        }

        var metadata = new Metadata { NodeID = own, ClusterID = cluster };
        using WriteAheadLog log = WriteAheadLog.Create(files, walDirectory, metadata.ToByteArray());
        List<Entry> entries = [.. members.Select((member, index) => new Entry(1, (ulong)index + 1, EntryType.ConfChange,
            RaftWire.Encode(new ConfChange(0, ConfChangeType.AddNode, member.Id, member.ToJson()))))];
        log.Append(new HardState(1, members[0].Id, count), entries);
        log.Sync();
        new SnapshotFiles(files, snapshotDirectory)
            .Save(new Snapshot(new SnapshotMetadata(count, 1, state), V2Membership.Of(view).ToJson()));
        log.SaveSnapshot(new WalSnapshot(count, 1, state));
        return unsupported;
    }

    /// <summary>Makes a higher revision the current one, and marks all earlier ones as compacted.</summary>
    internal static void RaiseRevision(Backend backend, long revision)
    {
        backend.PutRow(revision, 0, isTombstone: false, []);
        backend.Put(Buckets.Meta, MetaKeys.ScheduledCompaction, RevisionKey.Encode(revision, 0, false));
    }

    private static long LastRow(Backend backend)
    {
        using BoltReadTransaction transaction = backend.BeginCopy();
        BoltCursor cursor = transaction.Bucket(Buckets.Key)!.Cursor();
        return cursor.Last() ? RevisionKey.Decode(cursor.Key).Main : 1;
    }
}
