using System.Text;
using Google.Protobuf;
using Quorate.Backup.Archive;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol.KeyValues;
using Quorate.Protocol.SpaceUse;
using Quorate.Storage;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Offline;

/// <summary>Reads a snapshot or a database file without changing it, even if a running member uses it.</summary>
/// <param name="timeout">How long to try to read a file that a running member changes; 0 for no limit.</param>
internal sealed class DatabaseInspector(string path, TimeSpan timeout)
{
    /// <summary>Checks every page, and returns what the file holds (spec 05 §13.2).</summary>
    /// <exception cref="BackupException">The file is missing or damaged.</exception>
    public Status ReadStatus()
    {
        using BoltDatabase database = Open();
        using BoltReadTransaction transaction = database.BeginRead();
        IReadOnlyList<string> faults = BoltCheck.Run(transaction);
        if (faults.Count > 0)
        {
            throw new BackupException(
                $"snapshot file integrity check failed. {faults.Count} errors found.\n{string.Join('\n', faults)}");
        }

        uint hash = 0;
        long revision = 0;
        var live = new HashSet<ByteString>();
        string version = "";
        foreach (byte[] name in transaction.BucketNames())
        {
            hash = Crc32C.Update(hash, name);
            bool isKey = name.AsSpan().SequenceEqual(Buckets.Key);
            BoltCursor cursor = transaction.Bucket(name)!.Cursor();
            for (bool more = cursor.First(); more; more = cursor.Next())
            {
                hash = Crc32C.Update(Crc32C.Update(hash, cursor.Key), cursor.Value);
                if (isKey)
                {
                    (revision, _, bool isTombstone) = RevisionKey.Decode(cursor.Key);
                    ByteString key = KeyValue.Parser.ParseFrom(cursor.Value).Key;
                    if (isTombstone)
                    {
                        live.Remove(key);
                    }
                    else if (!key.IsEmpty)
                    {
                        live.Add(key);
                    }
                }
                else if (name.AsSpan().SequenceEqual(Buckets.Meta) && cursor.Key.SequenceEqual(MetaKeys.StorageVersion))
                {
                    version = Encoding.ASCII.GetString(cursor.Value);
                }
            }
        }

        return new Status(hash, revision, live.Count, transaction.Size, version);
    }

    /// <summary>
    /// Returns the revision of the newest row, and that of the store, which is higher if a compaction has removed later rows. The
    /// path "-" stands for standard input.
    /// </summary>
    /// <exception cref="BackupException">The file is missing or damaged.</exception>
    public (long LastRow, long Current) ReadRevisions()
    {
        using ScratchFile? input = path == "-" ? ScratchFile.Create(store: null, size: 0) : null;
        using BoltDatabase database = input is null ? Open() : OpenStandardInput(input);
        using BoltReadTransaction transaction = database.BeginRead();
        long lastRow = SnapshotSummary.LastRow(transaction);
        return (lastRow, Math.Max(lastRow, SnapshotSummary.Compacted(transaction)));
    }

    /// <summary>Returns the hash of the history up to a revision; 0 means the latest one (spec 07 §12.2).</summary>
    /// <exception cref="BackupException">The file is missing or damaged.</exception>
    /// <exception cref="EtcdException">The revision is compacted, or in the future.</exception>
    public KeyHash HashKv(long revision) => Read((keyspace, _) => keyspace.HashKv(revision));

    /// <summary>Scans the keys of the request's range, and reports how much of the file they take.</summary>
    /// <exception cref="BackupException">The file is missing or damaged.</exception>
    public SpaceResponse Measure(SpaceRequest request) => Read((keyspace, backend) =>
    {
        KeyRange[] ranges = [SpaceUsageScan.RangeOf(request)];
        var scan = new SpaceUsageScan(keyspace, request, ranges, ValueLengthCache.CapacityFor(keyspace, ranges));
        while (scan.Step())
        {
            // A server would pause between the steps of the scan to serve clients. Here there are none, so the loop is empty.
        }

        SpaceResponse response = scan.Finish(backend);
        response.Leases = request.Prefix.IsEmpty ? backend.ReadAll(Buckets.Lease).Count() : 0;
        return response;
    });

    /// <summary>Whether the file can be opened as a database, and at least one log entry has been applied to it.</summary>
    public bool HasData()
    {
        try
        {
            using Backend backend = OpenBackend();
            return backend.ConsistentIndex > 0;
        }
        catch (Exception error) when (error is StorageException or IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private T Read<T>(Func<Keyspace, Backend, T> read)
    {
        // Check the file read-only first. The backend opens it for writing, and would take an empty file for a new database.
        Open().Dispose();
        using Backend backend = Explain(OpenBackend);
        return read(new Keyspace(backend, new Lessor(backend, TimeProvider.System, 1)), backend);
    }

    private Backend OpenBackend() =>
        Backend.Open(new CopyOnOpenFileSystem(timeout), path, new BoltOptions { InitialMapSize = 0, UnsafeNoSync = true });

    private BoltDatabase Open()
    {
        if (!File.Exists(path))
        {
            throw new BackupException(
                Directory.Exists(path) ? $"open {path}: is a directory" : $"stat {path}: no such file or directory");
        }

        return Explain(() => BoltDatabase.Open(new CopyOnOpenFileSystem(timeout), path, new BoltOptions { ReadOnly = true }));
    }

    private static BoltDatabase OpenStandardInput(ScratchFile copy)
    {
        using Stream input = Console.OpenStandardInput();
        input.CopyTo(copy.Stream);
        return Explain(() => BoltDatabase.Open(copy.Files, copy.Path, new BoltOptions { ReadOnly = true }));
    }

    /// <summary>
    /// Opens a database. If the file is not a valid one, the error begins with bbolt's wording, followed by the exact fault.
    /// </summary>
    private static T Explain<T>(Func<T> open)
    {
        try
        {
            return open();
        }
        catch (BoltException error)
        {
            string known = error.MetaPageError is BoltMeta.VersionMismatch or BoltMeta.ChecksumError
                ? error.MetaPageError
                : "invalid database";
            throw new BackupException($"{known} ({error.Message}); the file may be truncated or damaged");
        }
    }

    /// <param name="Keys">The number of keys that exist at the last revision.</param>
    /// <param name="Size">The size of the database in bytes.</param>
    /// <param name="StorageVersion">
    /// The storage version that the database records; empty if it has none, as before etcd 3.6.
    /// </param>
    public sealed record Status(uint Hash, long Revision, int Keys, long Size, string StorageVersion);
}
