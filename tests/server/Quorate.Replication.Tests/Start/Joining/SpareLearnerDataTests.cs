using Quorate.Replication.Start.Joining;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Tests.Start.Joining;

public sealed class SpareLearnerDataTests
{
    [Theory]
    [InlineData("/data/member/wal", "/data/former-member/member/wal")]
    [InlineData("/log", "/log/former-member")]
    public void Only_the_latest_copy_is_kept_aside_with_its_log_on_the_same_disk(string log, string aside)
    {
        IFileSystem files = new SimulatedDisk(1).Mount();
        foreach (string name in (string[])["older", "newer"])
        {
            files.CreateDurableDirectory("/data/member/snap");
            files.CreateDurableDirectory(log);
            files.Open($"/data/member/snap/{name}", OpenMode.Create).Dispose();
            files.Open($"/data/member/snap/{DiskSpaceReserve.ReserveName}", OpenMode.Create).Dispose();
            files.Open($"{log}/{name}.wal", OpenMode.Create).Dispose();
            new SpareLearnerData(files, "/data", log).SetAside();
        }

        Assert.False(WriteAheadLog.Exists(files, log));
        WriteAheadLog.Create(files, log, [1], false).Dispose();
        Assert.Empty(files.List("/data/member/snap"));
        Assert.Equal(["newer"], files.List("/data/former-member/member/snap"));
        Assert.Equal(["newer.wal"], files.List(aside));
    }
}
