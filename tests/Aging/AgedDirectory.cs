using System.Text;
using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;
using Quorate.Storage.Wal;

namespace Quorate.Tests.Aging;

/// <summary>Writes the data directories of a stopped cluster that has a <see cref="Past"/>.</summary>
/// <param name="keys">The keys that the cluster has.</param>
internal sealed class AgedDirectory(Past past, IReadOnlyList<ClusterMember> members, IReadOnlyList<string> keys)
{
    /// <summary>
    /// The keys in the order of their revisions. Neighbours are from different times: the cluster's youth, and two jumps later.
    /// Each has a value of its own.
    /// </summary>
    public IEnumerable<KeyValue> Pairs => keys.Select((key, number) => new KeyValue
    {
        Key = ByteString.CopyFromUtf8(key),
        Value = ByteString.CopyFromUtf8($"old-{number}"),
        CreateRevision = 2 + number,
        ModRevision = 2 + number + (number % 3 * (past.Revision / 3)),
        Version = 1 + (number % 3),
    }).OrderBy(pair => pair.ModRevision);

    /// <summary>Returns a member with the id that etcd's flags give it.</summary>
    public static ClusterMember MemberOf(string name, string peerUrl, string clientUrl, string token) =>
        new(MemberIds.OfMember([peerUrl], token), [peerUrl], name, [clientUrl], false);

    public void Write(IFileSystem files, string directory, ClusterMember own)
    {
        string member = $"{directory}/member", snapshots = $"{member}/snap";
        ulong cluster = MemberIds.OfCluster(members.Select(each => each.Id));
        files.CreateDurableDirectory(snapshots);
        using (Backend backend = Backend.Open(files, $"{snapshots}/db"))
        {
            foreach (KeyValue pair in Pairs)
            {
                backend.PutRow(pair.ModRevision, 0, isTombstone: false, pair.ToByteArray());
            }

            RestoredMember.RaiseRevision(backend, past.Revision);
            foreach (ClusterMember each in members)
            {
                backend.Put(Buckets.Members, Encoding.ASCII.GetBytes(each.HexId), each.ToJson());
            }

            backend.SetConsistentIndex(past.LogIndex, past.Term);
            backend.Commit();
        }

        // The numbers also decide how the cluster began, so that tests meet each kind of lineage.
        LineageOrigin[] origins = [LineageOrigin.Founded, LineageOrigin.Restored, LineageOrigin.Recovered];
        LineageOrigin origin = origins[past.LogIndex % 3];
        new LineageFile(files, member).Write(new Lineage(origin, origin == LineageOrigin.Founded ? 0 : past.Term, past.LogIndex));

        var voters = new ConfState { Voters = [.. members.Select(each => each.Id).Order()] };
        var view = new ClusterView(cluster, members.ToDictionary(each => each.Id), new HashSet<ulong>(), null, null);
        new SnapshotFiles(files, snapshots)
            .Save(new Snapshot(new SnapshotMetadata(past.LogIndex, past.Term, voters), V2Membership.Of(view).ToJson()));
        using WriteAheadLog log =
            WriteAheadLog.Create(files, $"{member}/wal", new Metadata { NodeID = own.Id, ClusterID = cluster }.ToByteArray());
        log.SaveSnapshot(new WalSnapshot(past.LogIndex, past.Term, voters));
        log.Append(new HardState(past.Term, 0, past.LogIndex), []);
        log.Sync();
    }
}
