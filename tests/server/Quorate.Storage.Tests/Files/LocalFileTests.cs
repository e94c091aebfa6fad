using Quorate.Storage.Bolt;
using Quorate.Storage.Files;

namespace Quorate.Storage.Tests.Files;

/// <summary>Tests that run against both implementations of the real file system: the Linux one and the portable one.</summary>
public abstract class LocalFileTests(bool isPortable) : IDisposable
{
    private readonly LocalFileSystem _files = new(isPortable);
    private readonly TemporaryDirectory _directory = new();

    public void Dispose()
    {
        _directory.Dispose();
        GC.SuppressFinalize(this);
    }

    [Fact]
    public void A_failed_file_operation_throws_an_IOException_that_names_the_path()
    {
        // The test uses operations that fail even for root, such as opening a directory as a file.
        string path = _directory["directory"];
        _files.CreateDirectory(path);
        Assert.Contains(path, Assert.Throws<IOException>(() => _files.Open(path, OpenMode.ReadWrite)).Message);
        Assert.Contains(path, Assert.Throws<IOException>(() => _files.Delete(path)).Message);

        File.WriteAllBytes(_directory["file"], []);
        string below = Path.Combine(_directory["file"], "below");
        Assert.Contains(below, Assert.ThrowsAny<IOException>(() => _files.CreateDirectory(below)).Message);
        using IFile file = _files.Open(_directory["file"], OpenMode.Read);
        Assert.Contains(file.Path, Assert.Throws<IOException>(() => file.Write(0, [1])).Message);
    }

    [Fact]
    public void A_database_opens_even_if_its_initial_map_size_exceeds_the_address_space()
    {
        using var database = BoltDatabase.Open(_files, _directory["db"], new BoltOptions { InitialMapSize = 1L << 60 });
        using BoltReadTransaction reader = database.BeginRead();
        Assert.Empty(BoltCheck.Run(reader));
    }

    /// <summary>
    /// Opening must not lock the file implicitly, because on NFS such a lock would conflict with the WAL's fcntl record locks.
    /// </summary>
    [Fact]
    public void Opening_a_file_does_not_lock_the_file()
    {
        using IFile reader = _files.Open(_directory["file"], OpenMode.Create);
        using IFile holder = _files.Open(_directory["file"], OpenMode.ReadWrite);
        Assert.True(holder.TryLock(LockKind.Whole));
        using IFile late = _files.Open(_directory["file"], OpenMode.ReadWrite);
        Assert.False(late.TryLock(LockKind.Whole));
    }

    /// <summary>Also checks that a locked file can still be read through another handle.</summary>
    [Theory]
    [InlineData(LockKind.Whole)]
    [InlineData(LockKind.Record)]
    internal void A_file_cannot_be_locked_through_a_second_handle_until_the_handle_that_holds_the_lock_is_closed(LockKind kind)
    {
        using IFile holder = _files.Open(_directory["file"], OpenMode.Create);
        using IFile other = _files.Open(_directory["file"], OpenMode.ReadWrite);
        holder.Write(0, [7]);
        Assert.True(holder.TryLock(kind));
        Assert.True(holder.TryLock(kind));
        Assert.False(other.TryLock(kind));
        byte[] read = new byte[100];
        Assert.Equal(1, other.Read(0, read));
        Assert.Equal(7, read[0]);
        holder.Dispose();
        Assert.True(other.TryLock(kind));
    }

    /// <summary>
    /// With an existing file, OpenMode.CreateNew fails and OpenMode.Create keeps the contents. With a missing file,
    /// OpenMode.ReadWrite fails.
    /// </summary>
    [Fact]
    public void The_OpenMode_decides_whether_a_file_must_already_exist()
    {
        Assert.Throws<FileNotFoundException>(() => _files.Open(_directory["file"], OpenMode.ReadWrite));
        Assert.Throws<FileNotFoundException>(() => _files.Open(_directory["missing/file"], OpenMode.Create));
        using (IFile file = _files.Open(_directory["file"], OpenMode.CreateNew))
        {
            file.Preallocate(10_000);
            file.Sync();
        }

        Assert.Throws<IOException>(() => _files.Open(_directory["file"], OpenMode.CreateNew));
        using IFile again = _files.Open(_directory["file"], OpenMode.Create);
        Assert.Equal(10_000, again.Length);
        Assert.True(OperatingSystem.IsWindows()
            || File.GetUnixFileMode(again.Path) == (UnixFileMode.UserRead | UnixFileMode.UserWrite));
    }

    [Fact]
    public void Creating_and_syncing_directories_works_with_mixed_and_trailing_path_separators()
    {
        string path = Path.Combine(_directory.Path, "a b", "é") + "/c" + Path.DirectorySeparatorChar;
        _files.CreateDurableDirectory(path);
        _files.SyncDirectory(path);
        Assert.Equal(["c"], _files.List(DurableDirectories.ParentOf(path)));
        Assert.InRange(_files.FreeSpace(path), 1, long.MaxValue - 1);
        Assert.ThrowsAny<IOException>(() => _files.SyncDirectory(_directory["missing"]));
        string root = Path.GetPathRoot(path)!;
        Assert.Equal([root, root, "."], [.. ((string[])[root, root + "a", "a"]).Select(DurableDirectories.ParentOf)]);
    }

    /// <summary>Syncing /dev/null fails with EINVAL. .NET's own flush ignores that error, and also EIO and ENOSPC.</summary>
    [Fact]
    [LinuxOnly]
    public void Syncing_a_file_throws_an_IOException_if_fsync_fails()
    {
        using IFile file = _files.Open("/dev/null", OpenMode.ReadWrite);
        Assert.EndsWith("sync /dev/null: Invalid argument", Assert.Throws<IOException>(file.Sync).Message);
    }

    /// <summary>Also checks that the database's directory contains only the database file in the end.</summary>
    [Fact]
    public void Growing_or_replacing_the_database_file_does_not_affect_an_open_read_transaction()
    {
        var options = new BoltOptions { GrowthStep = 1 << 16 };
        using (var next = BoltDatabase.Open(_files, _directory["next"], options))
        {
            Put(next, 3);
        }

        var old = BoltDatabase.Open(_files, _directory["db"], options);
        Put(old, 1);
        BoltReadTransaction reader = old.BeginRead();
        Put(old, 1 << 20);
        old.ReplaceFile(_directory["next"]);
        old.DisposeWhenUnused();
        using var current = BoltDatabase.Open(_files, _directory["db"], options);
        using (BoltReadTransaction newer = current.BeginRead())
        {
            Assert.Equal((1, 3), (LengthOfValue(reader), LengthOfValue(newer)));
        }

        reader.Dispose();
        Assert.Equal(["db"], _files.List(_directory.Path));

        static int LengthOfValue(BoltReadTransaction state) =>
            state.Bucket("key"u8)!.TryGet([1], out ReadOnlySpan<byte> value) ? value.Length : -1;

        static void Put(BoltDatabase database, int length)
        {
            using BoltWriteTransaction transaction = database.BeginWrite();
            transaction.Bucket("key"u8).Put([1], new byte[length]);
            transaction.Commit();
        }
    }

    public sealed class Portable() : LocalFileTests(isPortable: true);

    [LinuxOnly]
    public sealed class OfLinux() : LocalFileTests(isPortable: false);
}
