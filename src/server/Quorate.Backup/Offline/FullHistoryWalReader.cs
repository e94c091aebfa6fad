using Quorate.Mvcc.Backing;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Backup.Offline;

/// <summary>Reads a log that has every write since the cluster was empty, so that it can stand in for a lost database.</summary>
internal static class FullHistoryWalReader
{
    /// <summary>Reports the member as if it had applied nothing yet. Returns null if the log is damaged.</summary>
    /// <param name="loss">What is wrong with the database.</param>
    /// <exception cref="BackupException">The log is intact, but lacks earlier writes.</exception>
    public static DirectoryReport? Read(string path, string wal, string loss)
    {
        LocalFileSystem files = LocalFileSystem.Instance;
        if (UnlessRefused(() => WriteAheadLog.Snapshots(files, wal)) is not { } snapshots)
        {
            return null;
        }

        if (UnlessRefused(() => WriteAheadLog.Read(files, wal, default)) is not { Entries.Count: > 0 } contents
            || !snapshots.All(snapshot => ResultsFromEntries(snapshot, contents)))
        {
            throw new BackupException($"the database of {path} is lost ({loss}), and cannot be rebuilt: the log lacks the "
                + "first writes, because its old segments were purged or the member started from a snapshot");
        }

        DirectoryInfo scratch = Directory.CreateTempSubdirectory("etcdutl-");
        try
        {
            using Backend empty =
                Backend.Open(files, $"{scratch.FullName}/db", new BoltOptions { InitialMapSize = 0, UnsafeNoSync = true });
            return new DirectoryReport(path, wal, empty, default, contents, (null, IsComplete: true)) { DatabaseLoss = loss };
        }
        finally
        {
            scratch.Delete(recursive: true);
        }
    }

    /// <summary>
    /// Whether applying the log's own entries leads to a snapshot's state. It does for the empty snapshot at index 0. It does not
    /// for a later snapshot of term 1, which a restore has made, nor for one whose last entry is not in the log, which a leader
    /// has sent.
    /// </summary>
    private static bool ResultsFromEntries(WalSnapshot snapshot, WalContents log) => snapshot.Index == 0
        || (snapshot.Term > 1 && snapshot.Index <= (ulong)log.Entries.Count
            && log.Entries[(int)snapshot.Index - 1].Term == snapshot.Term);

    private static T? UnlessRefused<T>(Func<T> read)
        where T : class
    {
        try
        {
            return read();
        }
        catch (WalException)
        {
            return null;
        }
    }
}
