using Quorate.Simulation.Disks;
using Quorate.Storage.Files;

namespace Quorate.Storage.Tests.Files;

/// <summary>The crash tests rely on the simulated disk, so it must lose exactly what a real disk can lose.</summary>
public sealed class SimulatedDiskTests
{
    [Fact]
    public void A_power_failure_discards_unsynced_writes_and_keeps_synced_ones()
    {
        SimulatedDisk disk = Create(out IFile file);
        file.Write(0, Filled(2048, 1));
        file.Sync();
        file.Write(512, Filled(1024, 2));
        file.Write(2048, Filled(100, 3));
        disk.Crash(CrashLoss.All);
        Assert.Equal(Filled(2048, 1), ReadAll(disk));
    }

    [Fact]
    public void A_crash_can_tear_a_write_between_sectors_but_not_within_one()
    {
        var seen = new HashSet<string>();
        for (int seed = 0; seed < 200; seed++)
        {
            SimulatedDisk disk = Create(out IFile file, seed);
            file.Write(0, Filled(1024, 1));
            file.Sync();
            file.Write(0, Filled(1024, 2));
            disk.Crash(CrashLoss.AnySector);
            byte[] bytes = ReadAll(disk);
            Assert.All(bytes.Chunk(512), sector => Assert.Single(sector.Distinct()));
            seen.Add($"{bytes[0]}{bytes[512]}");
        }

        Assert.Equal(["11", "12", "21", "22"], seen.Order());
    }

    [Fact]
    public void Created_and_renamed_files_are_durable_only_after_a_directory_sync()
    {
        SimulatedDisk disk = Create(out IFile file);
        SimulatedFileSystem files = disk.Mount();
        file.Write(0, Filled(10, 1));
        file.Sync();
        files.Move("/d/f", "/d/g");
        disk.Crash(CrashLoss.All);
        Assert.Equal(["f"], disk.Mount().List("/d"));

        files = disk.Mount();
        files.Move("/d/f", "/d/g");
        files.SyncDirectory("/d");
        files.Open("/d/h", OpenMode.Create).Sync();
        disk.Crash(CrashLoss.All);
        Assert.Equal(["g"], disk.Mount().List("/d"));
    }

    [Fact]
    public void A_process_crash_releases_file_locks_without_losing_data()
    {
        SimulatedDisk disk = Create(out IFile file);
        Assert.True(file.TryLock(LockKind.Whole));
        Assert.False(disk.Mount().Open("/d/f", OpenMode.ReadWrite).TryLock(LockKind.Whole));
        file.Write(0, Filled(10, 1));
        disk.Crash(CrashLoss.None);
        Assert.Equal(Filled(10, 1), ReadAll(disk));
        Assert.True(disk.Mount().Open("/d/f", OpenMode.ReadWrite).TryLock(LockKind.Whole));
        Assert.Throws<SimulatedCrashException>(() => file.Sync());
    }

    [Fact]
    public void A_process_crash_does_not_make_unsynced_writes_durable()
    {
        SimulatedDisk disk = Create(out IFile file);
        file.Write(0, Filled(10, 1));
        disk.Crash(CrashLoss.None);
        Assert.Equal(Filled(10, 1), ReadAll(disk));
        disk.Crash(CrashLoss.All);
        Assert.Empty(ReadAll(disk));
    }

    /// <summary>
    /// After a failed sync, the unsynced data stays readable, as from a page cache, until the simulated disk crashes.
    /// </summary>
    [Fact]
    public void A_later_sync_does_not_persist_data_that_a_failed_sync_dropped()
    {
        var seen = new HashSet<string>();
        for (int seed = 0; seed < 40; seed++)
        {
            SimulatedDisk disk = Create(out IFile file, seed);
            file.Write(0, Filled(512, 1));
            file.Sync();
            file.Write(0, Filled(512, 2));
            disk.FailAfter(0);
            Assert.Throws<SimulatedFaultException>(file.Sync);
            Assert.Equal(Filled(512, 2), ReadAll(disk));
            file.Sync();
            SimulatedDisk rewritten = disk.Copy(seed);
            using (IFile again = rewritten.Mount().Open("/d/f", OpenMode.ReadWrite))
            {
                again.Write(0, Filled(512, 2));
                again.Sync();
            }

            disk.Crash(CrashLoss.All);
            seen.Add($"{ReadAll(disk)[0]}");
            rewritten.Crash(CrashLoss.All);
            Assert.Equal(Filled(512, 2), ReadAll(rewritten));
        }

        Assert.Equal(["1", "2"], seen.Order());
    }

    [Fact]
    public void CrashAfter_crashes_the_simulated_disk_after_the_given_number_of_operations()
    {
        SimulatedDisk disk = Create(out IFile file);
        disk.CrashAfter(1);
        file.Write(0, Filled(10, 1));
        Assert.Throws<SimulatedCrashException>(() => file.Sync());
        disk.Crash(CrashLoss.All);
        Assert.Empty(ReadAll(disk));
    }

    [Fact]
    public unsafe void A_memory_mapping_shows_later_writes()
    {
        Create(out IFile file);
        using IFileMapping mapping = file.Map(1 << 20);
        file.Write(70_000, Filled(10, 7));
        Assert.Equal(7, mapping.Pointer[70_005]);
    }

    private static SimulatedDisk Create(out IFile file, int seed = 1)
    {
        var disk = new SimulatedDisk(seed);
        SimulatedFileSystem files = disk.Mount();
        files.CreateDirectory("/d");
        files.SyncDirectory("/");
        file = files.Open("/d/f", OpenMode.CreateNew);
        files.SyncDirectory("/d");
        return disk;
    }

    private static byte[] Filled(int length, byte value)
    {
        var bytes = new byte[length];
        Array.Fill(bytes, value);
        return bytes;
    }

    private static byte[] ReadAll(SimulatedDisk disk)
    {
        using IFile file = disk.Mount().Open("/d/f", OpenMode.Read);
        var bytes = new byte[file.Length];
        file.Read(0, bytes);
        return bytes;
    }
}
