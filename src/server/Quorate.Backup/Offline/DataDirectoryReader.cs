using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage;
using Quorate.Storage.Bolt;

namespace Quorate.Backup.Offline;

/// <summary>Reads the log and the database of a member without changing them.</summary>
internal static class DataDirectoryReader
{
    /// <param name="wal">The member's separate WAL directory; empty if it has none.</param>
    /// <param name="patience">How long to try to read a database that a running member changes; 0 for no limit.</param>
    /// <param name="salvages">Whether to report what is left if the log or the database is damaged.</param>
    /// <exception cref="BackupException">It cannot be read; the message says why.</exception>
    public static DirectoryReport Read(string path, string wal, TimeSpan patience, bool salvages = false)
    {
        if (!Directory.Exists($"{path}/member"))
        {
            throw new BackupException($"{path} is not a member's data directory: there is no {path}/member");
        }

        if (wal.Length == 0 && !Directory.Exists($"{path}/member/wal"))
        {
            throw new BackupException($"there is no {path}/member/wal: if the member has its log elsewhere, "
                + "use --wal-dir, with one WAL directory for each data directory, in the same order");
        }

        try
        {
            var files = new CopyOnOpenFileSystem(patience);
            string? log = wal.Length > 0 ? wal : null;
            return salvages ? Salvage(files, path, log) : DirectoryReport.Read(files, path, log);
        }
        catch (Exception error) when (error is StorageException or IOException or FormatException or UnauthorizedAccessException)
        {
            throw new BackupException($"{path} cannot be read: {error.Message}");
        }
    }

    private static DirectoryReport Salvage(CopyOnOpenFileSystem files, string path, string? wal)
    {
        wal ??= $"{path}/member/wal";
        try
        {
            DirectoryReport report = DirectoryReport.ReadOrSalvage(files, path, wal);
            return report is { Damage: not null, DatabaseIndex: 0 } ? FullHistoryWalReader.Read(path, wal, "it is empty")
                ?? report
                : report;
        }
        catch (Exception error) when (error is BoltException or FileNotFoundException)
        {
            return FullHistoryWalReader.Read(path, wal, error.Message)
                ?? throw new StorageException($"{error.Message}; the log is damaged too");
        }
    }
}
