using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Text;
using Quorate.Raft.Messages;
using Quorate.Simulation.Disks;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Storage.Tests.Crashes;

/// <summary>
/// Tests that unreadable sectors and truncated files cause errors that give the location. The damage must be detected before it
/// is read through the memory mapping, because such a read would kill the process.
/// </summary>
public sealed partial class UnreadableFileTests
{
    private const string Path = "/data/db";
    private const int Keys = 400;
    private const int PageSize = 4096;

    private static readonly BoltOptions s_options = new() { InitialMapSize = 1 << 22, GrowthStep = 1 << 16 };

    [Fact]
    public void An_unreadable_database_page_causes_an_error_only_if_the_page_is_in_use()
    {
        SimulatedDisk disk = Fill();
        int refused = 0, pages = (int)(disk.WrittenOf(Path) / PageSize);
        for (int page = 0; page < pages; page++)
        {
            SimulatedDisk copy = disk.Copy(page);
            copy.MakeUnreadable(Path, ((long)page * PageSize) + 100);
            try
            {
                using BoltDatabase database = BoltDatabase.Open(copy.Mount(), Path, s_options);

                // If the newest meta page is unreadable, the database opens at the previous commit. A server would then replay
                // its WAL.
                Assert.Equal(Keys, Count(database, page < 2 ? "bc" : "c"));
                using BoltReadTransaction whole = database.BeginCopy();
                whole.CopyTo(_ => { });
            }
            catch (BoltException error)
            {
                // For a value that spans several pages, the error names the first page.
                Assert.Matches($"{Path}: page ({page}|{page - 1}|{page - 2}) at offset [0-9]+: "
                    + "it cannot be read: input/output error", error.Message);
                refused++;
            }

            copy.Discard();
        }

        Assert.InRange(refused, Keys / 20, pages - 3);
    }

    /// <summary>
    /// Reading an unreadable page must not crash the process. Recheck makes the database verify each page again on its next use.
    /// </summary>
    [Fact]
    public void Reading_a_database_page_that_became_unreadable_throws_a_BoltException_after_BoltDatabase_Recheck()
    {
        SimulatedDisk disk = Fill();
        Exception? reported = null;
        using BoltDatabase database = BoltDatabase.Open(disk.Mount(), Path,
            s_options with { FoundDamage = error => reported = error });
        Assert.Equal(Keys, Count(database));
        for (int page = 2; page < disk.WrittenOf(Path) / PageSize; page++)
        {
            disk.MakeUnreadable(Path, page * PageSize);
        }

        database.Recheck();
        Assert.Contains("it cannot be read", Assert.Throws<BoltException>(() => Count(database)).Message);
        Assert.NotNull(reported);
    }

    [Fact]
    [NotOnWindows]
    public void CheckLength_detects_that_the_file_of_an_open_database_was_truncated()
    {
        using var directory = new TemporaryDirectory();
        string path = directory["db"];
        Exception? reported = null;
        using (BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, path,
            s_options with { FoundDamage = error => reported = error }))
        {
            Fill(database);
            database.CheckLength();
            Assert.Equal(0, truncate(path, 5 * PageSize));

            Assert.Contains("page 5 at offset 20480: the file has 20480 bytes",
                Assert.Throws<BoltException>(database.CheckLength).Message);
            Assert.NotNull(reported);
            database.Recheck();
            Assert.Contains("it was truncated", Assert.Throws<BoltException>(() => Count(database)).Message);
        }

        Assert.Contains("truncated", Assert.Throws<BoltException>(() =>
            BoltDatabase.Open(LocalFileSystem.Instance, path, s_options with { ReadOnly = true })).Message);
    }

    [Fact]
    public void Copying_a_database_fails_at_a_page_with_a_wrong_checksum()
    {
        SimulatedDisk disk = Fill();
        using BoltDatabase database = BoltDatabase.Open(disk.Mount(), Path, s_options);
        using BoltReadTransaction copy = database.BeginCopy();
        long half = copy.Size / 2 / PageSize * PageSize;
        for (long page = half; page < copy.Size; page += PageSize)
        {
            disk.FlipBit(Path, page + 50, 3);
        }

        long handedOver = 0;
        Assert.Contains("checksum mismatch", Assert.Throws<BoltException>(() =>
            copy.CopyTo(part => handedOver += part.Length)).Message);
        Assert.InRange(handedOver, half - (64 * 1024), copy.Size - PageSize);
    }

    [Theory]
    [InlineData(PageSize)]
    [InlineData(1000)]
    [InlineData(64 * 1024)]
    [InlineData(3 * PageSize)]
    public void A_copy_of_a_database_is_intact_regardless_of_the_chunk_size_used_for_copying(int length)
    {
        SimulatedDisk disk = Fill();
        SimulatedFileSystem files = disk.Mount();
        using (BoltDatabase database = BoltDatabase.Open(files, Path, s_options))
        using (BoltReadTransaction copy = database.BeginCopy())
        using (IFile target = files.Open("/data/copy", OpenMode.CreateNew))
        {
            for (long offset = 0; offset < copy.Size; offset += length)
            {
                target.Write(offset, copy.ReadCopy(offset, (int)Math.Min(length, copy.Size - offset)));
            }
        }

        using BoltDatabase opened = BoltDatabase.Open(files, "/data/copy", s_options);
        using BoltReadTransaction read = opened.BeginRead();
        Assert.Empty(BoltCheck.Run(read));
        Assert.Equal(Keys, Count(opened));
    }

    [Fact]
    public void The_error_for_an_unreadable_WAL_sector_names_the_segment_file()
    {
        var disk = new SimulatedDisk(1);
        disk.Mount().CreateDirectory("/data");
        using (WriteAheadLog log = WriteAheadLog.Create(disk.Mount(), "/data/wal", [1, 2, 3], segmentLimit: 1 << 20))
        {
            log.Append(new HardState(1, 1, 0), [new Entry(1, 1, EntryType.Normal, new byte[20_000])]);
            log.Sync();
        }

        string segment = disk.AllFiles().Single(path => path.EndsWith(".wal", StringComparison.Ordinal));
        Assert.True(disk.MakeUnreadable(segment, 9_000));
        Assert.Contains($"input/output error: {segment}", Assert.Throws<WalException>(() =>
            WriteAheadLog.Open(disk.Mount(), "/data/wal", default)).Message);
    }

    /// <summary>Truncates a file through libc, because .NET refuses to open the locked database file.</summary>
    [LibraryImport("libc", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int truncate(string path, long length);

    private static SimulatedDisk Fill()
    {
        var disk = new SimulatedDisk(1);
        disk.Mount().CreateDirectory("/data");
        using BoltDatabase database = BoltDatabase.Open(disk.Mount(), Path, s_options);
        Fill(database);
        return disk;
    }

    /// <summary>Fills the database so that it has some multi-page values and some free pages.</summary>
    private static void Fill(BoltDatabase database)
    {
        for (int round = 0; round < 3; round++)
        {
            using BoltWriteTransaction write = database.BeginWrite();
            for (int key = 0; key < Keys; key++)
            {
                var name = new byte[4];
                BinaryPrimitives.WriteInt32BigEndian(name, key);
                write.Bucket("b"u8).Put(name, Encoding.ASCII.GetBytes(
                    new string((char)('a' + round), key % 50 == 0 ? 10_000 : 200)));
            }

            write.Commit();
        }
    }

    private static int Count(BoltDatabase database, string of = "c")
    {
        using BoltReadTransaction read = database.BeginRead();
        BoltCursor cursor = read.Bucket("b"u8)!.Cursor();
        int count = 0;
        for (bool more = cursor.First(); more; more = cursor.Next())
        {
            count += of.Contains((char)cursor.Value[0], StringComparison.Ordinal) ? 1 : 0;
        }

        return count;
    }
}
