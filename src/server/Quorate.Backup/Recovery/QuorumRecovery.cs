using Google.Protobuf;
using Quorate.Backup.Offline;
using Quorate.Backup.Restore;
using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Recovery;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Backup.Recovery;

/// <summary>Makes a new cluster of one member from the most complete directory of a cluster that has lost its quorum.</summary>
internal static class QuorumRecovery
{
    /// <param name="answering">The descriptions of the members that still respond, from <see cref="RunningPeerFinder"/>.</param>
    /// <exception cref="BackupException">A member of the old cluster may still run.</exception>
    public static void CheckStopped(SurvivingMembers survivors, IReadOnlyList<string> answering)
    {
        if (survivors.Reports.FirstOrDefault(report => InMemoryFileCopy.IsInUse($"{report.Path}/member/snap/db")) is { } running)
        {
            throw new BackupException(
                $"a member runs on {running.Path}: stop it first, or there would be two clusters");
        }

        if (answering.Count > 0)
        {
            throw new BackupException($"{string.Join(", ", answering)}: stop all members first, or there "
                + "would be two clusters. Empty members with --join may keep running; with TLS, give --cluster-secret, "
                + "--profile, or --cacert, --cert and --key to ask them. If that server is not a member, or this is a drill "
                + "with copies, add --skip-peer-check");
        }
    }

    /// <summary>
    /// Returns where the new cluster must begin, so that it repeats no revision or term. Even the directories of all
    /// voters may be old copies. It is null if there are keys of the v2 API: only the old log keeps them for etcd.
    /// </summary>
    /// <param name="log">The WAL directory of the most complete member.</param>
    public static RaisedStart? ChooseStart(SurvivingMembers survivors, string log, DateTimeOffset now)
    {
        DirectoryReport best = survivors.Best;
        if (best.Facts.WouldLoseV2Keys)
        {
            return null;
        }

        DateTime written = Directory.GetFiles(log, "*.wal").Select(File.GetLastWriteTimeUtc).Append(DateTime.UnixEpoch).Max();
        ulong term = survivors.Reports.Max(report => report.Term);
        return RaisedStart.Above(best.Revision, best.Stored.Pending.Count(), term, written, now);
    }

    /// <summary>Copies a member's files to a new data directory, and makes it the only member. The originals stay.</summary>
    /// <param name="log">The member's WAL directory.</param>
    /// <param name="raised">The result of <see cref="ChooseStart"/>, or null to keep the revision.</param>
    public static void Apply(DirectoryReport best, string log, string output, IReadOnlyList<string> peerUrls, RaisedStart? raised)
    {
        using var target = RestoreDirectories.Claim(output, wal: null);
        if (best.DatabaseLoss is not null)
        {
            WriteForReplay(best, target);
        }
        else
        {
            Copy([best.DatabasePath], target.SnapshotDirectory, _ => "db");
            if (!best.NeedsNewLog && raised is null)
            {
                Copy(Directory.GetFiles($"{best.Path}/member/snap", "*.snap"), target.SnapshotDirectory, Path.GetFileName);
                Copy(Directory.GetFiles(log, "*.wal"), target.WalDirectory, Path.GetFileName);
            }
        }

        RecoveredMember.Write(LocalFileSystem.Instance, target.WalDirectory, best, peerUrls, raised);
        target.Complete();
    }

    /// <summary>
    /// Writes the files for a member whose database is lost: an empty database, and a log with all entries but no snapshot
    /// records. At its start, the member then rebuilds the database by applying every entry.
    /// </summary>
    private static void WriteForReplay(DirectoryReport best, RestoreDirectories target)
    {
        const int EntriesInWrite = 256;
        LocalFileSystem files = LocalFileSystem.Instance;
        files.CreateDurableDirectory(target.SnapshotDirectory);
        Backend.Open(files, $"{target.SnapshotDirectory}/db").Dispose();
        using WriteAheadLog log = WriteAheadLog.Create(files, target.WalDirectory,
            new Metadata { NodeID = best.MemberId, ClusterID = best.ClusterId }.ToByteArray());
        foreach (Entry[] entries in best.Stored.Pending.Chunk(EntriesInWrite))
        {
            log.Append(best.State with { Commit = Math.Min(best.State.Commit, entries[^1].Index) }, entries);
            log.Sync();
        }
    }

    private static void Copy(string[] paths, string to, Func<string, string?> nameOf)
    {
        LocalFileSystem files = LocalFileSystem.Instance;
        files.CreateDurableDirectory(to);
        foreach (string path in paths)
        {
            File.Copy(path, $"{to}/{nameOf(path)}");
            using IFile copy = files.Open($"{to}/{nameOf(path)}", OpenMode.ReadWrite);
            copy.Sync();
        }

        files.SyncDirectory(to);
    }
}
