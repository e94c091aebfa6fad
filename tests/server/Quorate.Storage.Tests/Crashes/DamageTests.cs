using System.Text;
using Quorate.Raft.Messages;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Storage.Tests.Crashes;

/// <summary>
/// A flipped bit anywhere in a file either causes an error that names the file, has no effect, or is repaired as the file format
/// prescribes.
/// </summary>
public sealed class DamageTests
{
    private const string Segment = "0000000000000000-0000000000000000.wal";

    [Fact]
    public void A_flipped_bit_in_the_WAL_never_yields_wrong_entries()
    {
        using var directory = new TemporaryDirectory();
        string path = directory["wal"];
        long lastBatch = 0;
        using (WriteAheadLog log = WriteAheadLog.Create(LocalFileSystem.Instance, path, [1, 2, 3], segmentLimit: 4096))
        {
            for (ulong index = 1; index <= 12; index++)
            {
                using IFile open = LocalFileSystem.Instance.Open($"{path}/{Segment}", OpenMode.Read);
                byte[] written = new byte[open.Length];
                open.Read(0, written);
                lastBatch = End(written);
                log.Append(new HardState(1, 1, index - 1), [new Entry(1, index, EntryType.Normal, new byte[(int)index * 30])]);
                log.Sync();
            }
        }

        byte[] intact = File.ReadAllBytes($"{path}/{Segment}")[..4096];
        long end = End(intact);
        int refused = 0;
        for (int offset = 0; offset < end; offset++)
        {
            byte[] damaged = [.. intact];
            damaged[offset] ^= (byte)(1 << (offset % 8));
            Overwrite($"{path}/{Segment}", damaged);
            try
            {
                WalContents contents = WriteAheadLog.Read(LocalFileSystem.Instance, path, default);
                bool isWhole = contents.Entries.Count == 12
                    && contents.Entries.Select((entry, index) => entry.Index == (ulong)index + 1
                    && entry.Data.Length == (index + 1) * 30).All(same => same);

                // Entries may be lost without an error only if the bit is in the last batch written. There, a flipped bit looks
                // like a torn, unsynced write.
                Assert.True(isWhole || (offset >= lastBatch && contents.Entries.Count == 11),
                    $"offset {offset}: {contents.Entries.Count} entries");
            }
            catch (StorageException error)
            {
                Assert.Contains(Segment, error.Message);
                refused++;
            }
        }

        Assert.InRange(refused, end / 2, end);
    }

    /// <summary>The database must either report an error or return the content of one of its last two commits.</summary>
    [Fact]
    public void A_flipped_bit_in_the_database_never_yields_wrong_data()
    {
        using var directory = new TemporaryDirectory();
        string path = directory["db"];
        var options = new BoltOptions { PageSize = 1024, InitialMapSize = 1 << 20, GrowthStep = 1024, UnsafeNoSync = true };
        var states = new List<string>();
        using (BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, path, options))
        {
            for (int round = 0; round < 4; round++)
            {
                using (BoltWriteTransaction transaction = database.BeginWrite())
                {
                    for (int key = 0; key < 30; key++)
                    {
                        transaction.Bucket("key"u8).Put(Encoding.ASCII.GetBytes($"{key:d3}"),
                            Encoding.ASCII.GetBytes($"{round} of {key}"));
                    }

                    transaction.Commit();
                }

                states.Add(Read(database));
            }
        }

        byte[] intact = File.ReadAllBytes(path);
        int refused = 0;
        for (int offset = 0; offset < intact.Length; offset++)
        {
            byte[] damaged = [.. intact];
            damaged[offset] ^= (byte)(1 << (offset % 8));
            Overwrite(path, damaged);
            try
            {
                using BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, path, options);
                Assert.Contains(Read(database), states[^2..]);
            }
            catch (StorageException error)
            {
                Assert.Matches("db: page [0-9]+ at offset [0-9]+: ", error.Message);
                refused++;
            }
        }

        Assert.InRange(refused, 2 * 1024, intact.Length);
    }

    /// <summary>Edits a page in place without updating its checksum, as "bbolt surgery clear-page-elements" does.</summary>
    [Fact]
    public void The_checksum_error_for_a_database_page_edited_by_another_tool_suggests_bbolt_compact()
    {
        const int PageSize = 4096, Count = 10, Kind = 8, Leaf = 2;
        using var directory = new TemporaryDirectory();
        string path = directory["db"];
        using (BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, path))
        using (BoltWriteTransaction transaction = database.BeginWrite())
        {
            for (int key = 0; key < 100; key++)
            {
                transaction.Bucket("key"u8).Put(Encoding.ASCII.GetBytes($"{key:d3}"), new byte[100]);
            }

            transaction.Commit();
        }

        byte[] content = File.ReadAllBytes(path);
        int page = Enumerable.Range(2, (content.Length / PageSize) - 2)
            .First(id => content[(id * PageSize) + Kind] == Leaf && content[(id * PageSize) + Count] > 5);
        content[(page * PageSize) + Count] = 0;
        File.WriteAllBytes(path, content);
        string message = Assert.Throws<BoltException>(() => BoltDatabase.Open(LocalFileSystem.Instance, path)).Message;
        Assert.Contains($"page {page} at offset {page * PageSize}: checksum mismatch", message);
        Assert.Contains("use a copy made by \"bbolt compact\"", message);
    }

    [Fact]
    public void A_flipped_bit_in_a_Raft_snapshot_file_is_detected_on_loading_or_has_no_effect()
    {
        using var directory = new TemporaryDirectory();
        var snapshots = new SnapshotFiles(LocalFileSystem.Instance, directory.Path);
        snapshots.Save(new Snapshot(new SnapshotMetadata(7, 2, new ConfState { Voters = [1] }),
            Encoding.ASCII.GetBytes("""{"Root":{}}""")));
        string path = Assert.Single(Directory.GetFiles(directory.Path));
        byte[] intact = File.ReadAllBytes(path);
        int unnoticed = 0;
        for (int bit = 0; bit < intact.Length * 8; bit++)
        {
            byte[] damaged = [.. intact];
            damaged[bit / 8] ^= (byte)(1 << (bit % 8));
            Overwrite(path, damaged);
            try
            {
                // Loading succeeds only if the flipped bit is unused. Such bits exist because the 32-bit checksum is stored as a
                // varint, which has room for more than 32 bits.
                Assert.Equal((7UL, 2UL), (snapshots.Load(path).Metadata.Index, snapshots.Load(path).Metadata.Term));
                unnoticed++;
            }
            catch (StorageException error)
            {
                Assert.Contains(path, error.Message);
            }
        }

        Assert.InRange(unnoticed, 0, 8);
    }

    /// <summary>File.WriteAllBytes empties the file first, after which ext4 flushes it to the disk on closing.</summary>
    private static void Overwrite(string path, byte[] content)
    {
        using FileStream file = File.OpenWrite(path);
        file.Write(content);
        file.SetLength(content.Length);
    }

    private static long End(byte[] log) => log.AsSpan().LastIndexOfAnyExcept((byte)0) + 1;

    private static string Read(BoltDatabase database)
    {
        using BoltReadTransaction reader = database.BeginRead();
        BoltCursor cursor = reader.Bucket("key"u8)!.Cursor();
        var content = new StringBuilder();
        for (bool more = cursor.First(); more; more = cursor.Next())
        {
            content.Append(Encoding.ASCII.GetString(cursor.Key)).Append('=').Append(Encoding.ASCII.GetString(cursor.Value))
                .Append(';');
        }

        return content.ToString();
    }
}
