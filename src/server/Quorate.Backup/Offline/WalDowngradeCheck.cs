using Google.Protobuf;
using Quorate.Raft.Messages;
using Quorate.Storage;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Backup.Offline;

/// <summary>
/// Checks whether an older version of etcd can read a member's write-ahead log. The log must have no request field that was
/// introduced after that version (spec 05 §6).
/// </summary>
internal static class WalDowngradeCheck
{
    /// <summary>The number of the only request field that was added after etcd 3.5. Only etcd's own tests write it.</summary>
    private const int FieldSince36 = 9900;

    /// <summary>Returns the reason why a member's log prevents a downgrade to a version; null if there is none.</summary>
    public static string? FindObstacle(string dataDirectory, Version target)
    {
        string directory = $"{dataDirectory}/member/wal";
        try
        {
            IReadOnlyList<WalSnapshot> snapshots = WriteAheadLog.Snapshots(LocalFileSystem.Instance, directory);
            WalSnapshot start = snapshots.Count > 0 ? snapshots[^1] : default;
            return target < new Version(3, 6) && WriteAheadLog.Read(LocalFileSystem.Instance, directory, start).Entries.Any(IsNew)
                ? "cannot downgrade storage, WAL contains newer entries, as the target version "
                    + $"({target}.0) is lower than the version (3.6.0) detected from WAL logs"
                : null;
        }
        catch (Exception error) when (error is StorageException or IOException)
        {
            return $"failed to get the lastest snapshot: {error.Message}";
        }
    }

    private static bool IsNew(Entry entry)
    {
        if (entry.Type != EntryType.Normal)
        {
            return false;
        }

        var request = new CodedInputStream(entry.Data.ToArray());
        for (uint tag = request.ReadTag(); tag != 0; tag = request.ReadTag())
        {
            if (WireFormat.GetTagFieldNumber(tag) == FieldSince36)
            {
                return true;
            }

            request.SkipLastField();
        }

        return false;
    }
}
