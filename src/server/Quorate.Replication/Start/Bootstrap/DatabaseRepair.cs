using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>
/// Replaces a damaged database by a copy from another member. The member's votes and acknowledged entries are in its log, which
/// is intact, so it can continue under the same id, as after a snapshot from the leader.
/// </summary>
internal sealed class DatabaseRepair(MemberOptions options, IPeerTransport transport, MemberLogger log, LineageFile lineage)
{
    private static readonly TimeSpan s_queryTimeout = TimeSpan.FromSeconds(1);

    private readonly IFileSystem _files = options.Files;

    /// <summary>
    /// Fetches the database of another member of this cluster, and stores it for the restart to install. Returns false if no
    /// member sent one that is at least as new as the last snapshot in this member's log.
    /// </summary>
    public async Task<bool> HealAsync(SnapshotFiles snapshots, CancellationToken cancellation)
    {
        WalSnapshot start = WriteAheadLog.Snapshots(_files, options.LogDirectory).MaxBy(snapshot => snapshot.Index);

        // Only the changes of the membership are needed here. The restart afterwards reads the log again.
        (WriteAheadLog wal, WalContents contents) = WriteAheadLog.OpenWith(_files, options.LogDirectory, start,
            new AppliedEntryTrimmer(applied: ulong.MaxValue, keptBytes: 0).Trim, options.UnsafeNoSync);
        using (wal)
        {
            Metadata metadata = Metadata.Parser.ParseFrom(contents.Metadata);
            string copy = $"{options.SnapshotDirectory}/tmp.healing";
            foreach (string url in OtherUrls(snapshots, start, contents.Entries))
            {
                if (await transport.AskAsync([url], cancellation, s_queryTimeout).ConfigureAwait(false) is { } other
                    && !other.IsOf(metadata.ClusterID, lineage.Read()))
                {
                    continue;
                }

                using (IFile file = _files.Open(copy, OpenMode.Create))
                {
                    file.SetLength(0);
                    if (!await transport.RequestDatabaseAsync(url, metadata.ClusterID, metadata.NodeID, file, cancellation)
                        .ConfigureAwait(false))
                    {
                        continue;
                    }

                    file.Sync();
                }

                if (TryAdopt(snapshots, wal, start, contents.HardState, metadata.ClusterID, copy))
                {
                    log.Info("took the database of another member", ("remote-peer-url", url));
                    return true;
                }
            }
        }

        return false;
    }

    /// <summary>
    /// Collects the URLs of other members from what is left: the last snapshot's file, the log after it, and the flags.
    /// </summary>
    private IReadOnlyList<string> OtherUrls(SnapshotFiles snapshots, WalSnapshot start, List<Entry> entries)
    {
        var members = new List<ClusterMember>();
        if (start.Index > 0 && snapshots.LoadNewest([start]) is { Data.Length: > 0 } snapshot)
        {
            members.AddRange(V2Membership.Parse(snapshot.Data).Members);
        }

        foreach (Entry entry in entries.Where(entry => entry.Type == EntryType.ConfChange))
        {
            ConfChange change = RaftWire.DecodeConfChange(entry.Data);
            if (change.Type == ConfChangeType.RemoveNode)
            {
                members.RemoveAll(member => member.Id == change.NodeId);
            }
            else if (change.Context.Length > 0)
            {
                // The member keeps its earlier URLs too, because a promotion names none, and an update may have been rejected.
                members.Add(ClusterMember.FromJson(change.Context.Span));
            }
        }

        return [.. members.SelectMany(member => member.PeerUrls)
            .Concat(options.InitialCluster.SelectMany(member => member.PeerUrls))
            .Except(options.PeerUrls).Distinct()];
    }

    /// <summary>
    /// Stores a copied database as if it had come with a snapshot from the leader, so that the restart installs it. Returns false
    /// if it has no applied entries, or is older than <paramref name="start"/>, the last snapshot in this member's log.
    /// </summary>
    private bool TryAdopt(SnapshotFiles snapshots, WriteAheadLog wal, WalSnapshot start, HardState state, ulong clusterId,
        string copy)
    {
        SnapshotMetadata metadata;
        byte[] membership;
        using (Backend received = Backend.Open(_files, copy, DatabaseOpener.BoltOptionsOf(options)))
        {
            ClusterView view = new ClusterStore(clusterId, received, options.MaxLearners).View;
            metadata = new SnapshotMetadata(received.ConsistentIndex, received.ConsistentTerm, view.ToConfState());
            membership = V2Membership.Of(view).ToJson();
        }

        if (metadata.Index < start.Index || metadata.Index == 0)
        {
            return false;
        }

        if (_files.FileExists(options.DatabasePath))
        {
            _files.Move(options.DatabasePath, options.DatabasePath + ".broken");
        }

        _files.Move(copy, snapshots.DatabasePathOf(metadata.Index));
        _files.SyncDirectory(options.SnapshotDirectory);
        if (metadata.Index > start.Index)
        {
            snapshots.Save(new Snapshot(metadata, membership));
            wal.SaveSnapshot(new WalSnapshot(metadata.Index, metadata.Term, metadata.ConfState));
            wal.Append(metadata.Term > state.Term ? new HardState(metadata.Term, 0, metadata.Index)
                : state with { Commit = Math.Max(state.Commit, metadata.Index) }, []);
            wal.Sync();
        }

        return true;
    }
}
