using Quorate.Mvcc.Backing;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Bolt;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start.Recovery;

/// <summary>
/// Raises the revision and the term in the data directory of a member that starts with --force-new-cluster, and may lack writes
/// that clients have seen. <see cref="ForcedRecovery"/> removes the other members afterwards.
/// </summary>
/// <remarks>
/// <para>The directory may be the only copy of the data. Each of these steps is durable before the next begins:</para>
/// <list type="number">
/// <item>A fence. From now on, a start without the flag is refused, so a half-raised member never returns to its old cluster.
/// A start with the flag finds the fence and repeats all steps, whatever membership it reads by then.</item>
/// <item>An empty entry, which commits the whole log, and the new term. The database is thus never ahead of the commit index,
/// and the snapshot gets an index that no earlier one has.</item>
/// <item>The database gets the entries that it lacks. Each commit stores the index that it has reached, so a repetition applies
/// no entry twice. The last commit raises the revision.</item>
/// <item>A snapshot at the empty entry: its file, and then its record. A restart reads the log from there on, so every member
/// that joins gets the database with the raise. That holds for Go etcd too, as a follower or on this directory.</item>
/// <item><see cref="ForcedRecovery.Write"/> appends the removals, and only then lifts the fence.</item>
/// </list>
/// <para>
/// No step deletes or overwrites an entry, so after any crash the database and the log together have every write that they had
/// before. A repetition raises the revision above the one in the database, which no client has seen yet.
/// </para>
/// </remarks>
internal sealed class InPlaceRaise(MemberDirectory directory, MemberLogger log)
{
    private readonly MemberOptions _options = directory.Options;

    /// <summary>Runs the steps up to the snapshot, and returns what the directory says afterwards.</summary>
    public StoredState Run(StoredState stored)
    {
        ClusterView members = ReplayMembership(stored);
        Backend backend = directory.ReopenDatabaseChecked();
        RaisedStart raised = Choose(stored, backend);
        ulong index = stored.LastIndex + 1;

        _options.Record.Lineage.Write(stored.Lineage, StartRefusals.UnfinishedRaiseAdvice, StartRefusals.UnfinishedRaise);

        // The entry's term differs from the snapshot's, as if a leader had sent the snapshot. If the database is lost later,
        // "etcdutl recover" sees from this that replaying the log would not rebuild it.
        WriteAheadLog wal = directory.Log;
        wal.Append(new HardState(raised.Term, stored.Id, index), [new Entry(raised.Term - 1, index, EntryType.Normal, default)]);
        wal.Sync();

        Snapshot snapshot = new RecoveredDatabase(backend, _options.Record.SkippedEntry)
            .Write(members, stored.Pending, (index, raised.Term), raised.Revision).Snapshot;

        directory.Snapshots.Save(snapshot);
        wal.SaveSnapshot(new WalSnapshot(index, raised.Term, snapshot.Metadata.ConfState));
        log.Warn("raised the revision and the term, because this member may lack writes of its cluster; all earlier revisions "
            + "count as compacted, so that clients reload", ("revision", raised.Revision), ("term", raised.Term));

        directory.Dispose();
        return directory.Open();
    }

    /// <summary>Returns the membership at the end of the log, with this member as a voter. It commits nothing.</summary>
    private ClusterView ReplayMembership(StoredState stored)
    {
        ClusterStore cluster = stored.Cluster;
        foreach (Entry entry in stored.Pending.Where(entry => entry.Type == EntryType.ConfChange))
        {
            ConfChange change = RaftWire.DecodeConfChange(entry.Data);
            if (cluster.Validate(change, out ClusterMember? member, out bool isPromotion) is null)
            {
                cluster.Apply(change, member, isPromotion);
            }
        }

        // A member that was joining may not have received its own addition.
        ClusterMember own = cluster.View.Members.GetValueOrDefault(stored.Id)
            ?? new ClusterMember(stored.Id, _options.PeerUrls, "", [], IsLearner: false);
        return RecoveredDatabase.WithVoter(cluster.View, own);
    }

    private RaisedStart Choose(StoredState stored, Backend backend)
    {
        using BoltReadTransaction transaction = backend.BeginCopy();
        DateTimeOffset now = _options.Time.GetUtcNow();

        // Every start writes to the log, so the dates of its files do not tell when the member last heard from its cluster.
        return RaisedStart.Above(StateDigest.CurrentRevision(backend, transaction), stored.Pending.Count(),
            Math.Max(stored.HardState.Term, stored.LastTerm), RaisedRevision.TimeOfFile(date: null, now), now);
    }
}
