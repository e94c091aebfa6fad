using System.Runtime.InteropServices;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Storage.Tests.Files;

/// <summary>
/// Tests the errors, locks and memory mappings of the file system implementation that uses Linux system calls directly.
/// </summary>
[LinuxOnly]
public sealed class LinuxFileTests : IDisposable
{
    /// <summary>A seccomp filter cannot be removed, so no other test may continue on its thread.</summary>
    private const TaskCreationOptions OwnThread =
        TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously;

    private static readonly LocalFileSystem s_files = new(isPortable: false);
    private static readonly (uint X64, uint Arm64) s_fcntl = (72, 25);
    private static readonly (uint X64, uint Arm64) s_fallocate = (285, 47);

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void The_IOException_for_a_full_disk_names_the_file_that_could_not_grow()
    {
        // Use tmpfs, which rejects an oversized allocation at once. A real disk would fill up first.
        var memory = new DriveInfo("/dev/shm");
        Assert.SkipUnless(memory is { IsReady: true, DriveType: DriveType.Ram, TotalSize: > 0 }, "needs a tmpfs of limited size");
        string path = $"/dev/shm/quorate-{Guid.NewGuid():n}";
        using IFile file = s_files.Open(path, OpenMode.CreateNew);
        s_files.Delete(path);
        IOException error = Assert.Throws<IOException>(() => file.Preallocate(2 * memory.TotalSize));
        Assert.Equal($"fallocate {path}: No space left on device", error.Message);
        Assert.True(FileErrors.IsDiskFull(error));
    }

    [Fact]
    public void IsDiskFull_checks_the_error_code_of_an_IOException_and_not_its_message()
    {
        IOException error = Assert.Throws<IOException>(() => File.WriteAllBytes("/dev/full", [1]));
        Assert.True(FileErrors.IsDiskFull(error));
        Assert.True(FileErrors.IsDiskFull(FileErrors.Translate("write", "other", error)));
        IOException missing = Assert.ThrowsAny<IOException>(() => s_files.Open("/no space left/db", OpenMode.Read));
        Assert.False(FileErrors.IsDiskFull(missing));
    }

    [Fact]
    public void A_file_system_that_reports_a_total_size_of_zero_is_not_treated_as_full()
    {
        Assert.Equal(long.MaxValue, s_files.FreeSpace("/proc"));
        Assert.InRange(s_files.FreeSpace(_directory.Path), 1, new DriveInfo(_directory.Path).TotalSize);
    }

    [Fact]
    public void The_database_maps_only_a_small_part_of_the_address_space_if_the_process_has_an_address_space_limit()
    {
        using var database = BoltDatabase.Open(s_files, _directory["db"], new BoltOptions { AddressSpaceLeft = () => 11L << 30 });
        Assert.InRange(database.MapSize, 1L << 30, 3L << 30);
    }

    [Fact]
    public void A_growing_database_releases_an_old_memory_map_once_no_read_transaction_uses_the_map()
    {
        string path = _directory["db"];
        using var database = BoltDatabase.Open(s_files, path, new BoltOptions { InitialMapSize = 0, UnsafeNoSync = true });
        Put(1);
        using (BoltReadTransaction reader = database.BeginRead())
        {
            Put(1 << 20);
            Put(1 << 22);
            Put(1);
            Assert.Equal(3, CountMappings());
            Assert.Empty(BoltCheck.Run(reader));
        }

        Put(1);
        Assert.Equal(1, CountMappings());

        int CountMappings() => File.ReadLines("/proc/self/maps").Count(line => line.EndsWith(path, StringComparison.Ordinal));

        void Put(int length)
        {
            using BoltWriteTransaction transaction = database.BeginWrite();
            transaction.Bucket("key"u8).Put([1], new byte[length]);
            transaction.Commit();
        }
    }

    [Fact]
    public void Loading_the_newest_snapshot_skips_a_snap_file_that_cannot_be_opened()
    {
        // The snapshot file is a symbolic link to itself, which not even root can open.
        string path = _directory["0000000000000001-0000000000000002.snap"];
        File.CreateSymbolicLink(path, path);
        Assert.Throws<StorageException>(() => new SnapshotFiles(s_files, _directory.Path).Load(path));
        Assert.Null(new SnapshotFiles(s_files, _directory.Path).LoadNewest([]));
        Assert.Equal([path], Directory.GetFileSystemEntries(_directory.Path));
    }

    [Fact]
    public Task An_open_WAL_cannot_be_opened_again_even_on_a_kernel_without_F_OFD_SETLK() => Task.Factory.StartNew(() =>
    {
        const uint SetRecordLock = 37, Invalid = 22;
        FailOnThisThread(s_fcntl, SetRecordLock, Invalid);
        using (WriteAheadLog.Create(s_files, _directory["wal"], [], segmentLimit: 4096))
        {
            Assert.Contains("already locked",
                Assert.Throws<WalException>(() => WriteAheadLog.Open(s_files, _directory["wal"], default)).Message);
            Assert.Empty(WriteAheadLog.Purge(s_files, _directory["wal"], keep: 0));
        }

        Assert.Single(WriteAheadLog.Purge(s_files, _directory["wal"], keep: 0));
    }, CancellationToken.None, OwnThread, TaskScheduler.Default);

    [Fact]
    public Task Without_fallocate_a_file_is_extended_and_nothing_is_written() => Task.Factory.StartNew(() =>
    {
        const uint NotSupported = 95;
        const string Counters = "/proc/thread-self/io";
        Assert.SkipUnless(File.Exists(Counters), "needs the kernel's I/O accounting");
        using IFile file = s_files.Open(_directory["segment"], OpenMode.CreateNew);
        FailOnThisThread(s_fallocate, secondArgument: 0, NotSupported);
        string before = WriteCalls();

        file.Preallocate(1 << 20);

        Assert.Equal((before, 1L << 20), (WriteCalls(), file.Length));

        static string WriteCalls() => File.ReadLines(Counters).Single(line => line.StartsWith("syscw", StringComparison.Ordinal));
    }, CancellationToken.None, OwnThread, TaskScheduler.Default);

    /// <summary>Installs a seccomp filter that makes a system call fail if it has a certain second argument.</summary>
    private static void FailOnThisThread((uint X64, uint Arm64) call, uint secondArgument, uint error)
    {
        const ushort Load = 0x20, SkipUnlessEqual = 0x15, Return = 0x06;
        const uint CallNumber = 0, SecondArgument = 24, Fail = 0x5_0000, Allow = 0x7fff_0000;
        const int NoNewPrivileges = 38, SetSeccomp = 22, FilterMode = 2;
        uint number = RuntimeInformation.ProcessArchitecture == Architecture.X64 ? call.X64 : call.Arm64;
        static ulong Rule(ushort code, uint value, byte skip = 0) => code | ((ulong)skip << 24) | ((ulong)value << 32);
        ulong[] rules =
        [
            Rule(Load, CallNumber),
            Rule(SkipUnlessEqual, number, skip: 3),
            Rule(Load, SecondArgument),
            Rule(SkipUnlessEqual, secondArgument, skip: 1),
            Rule(Return, Fail | error),
            Rule(Return, Allow),
        ];
        using var pinned = new PinnedGCHandle<ulong[]>(rules);
        nint[] program = [rules.Length, Marshal.UnsafeAddrOfPinnedArrayElement(rules, 0)];
        Assert.SkipUnless(prctl(NoNewPrivileges, 1, null, 0, 0) == 0 && prctl(SetSeccomp, FilterMode, program, 0, 0) == 0,
            "needs seccomp");
    }

    [DllImport("libc")]
    private static extern int prctl(int option, nint second, nint[]? third, nint fourth, nint fifth);
}
