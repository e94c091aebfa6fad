using Quorate.Server.Hosting;
using Quorate.Server.Tests.Security;

namespace Quorate.Server.Tests.Hosting;

/// <summary>
/// Tests the default of --quota-backend-bytes, and the warning that is logged if the flag's value is very large.
/// </summary>
public sealed class QuotaTests
{
    private const long GiB = 1 << 30;

    [Theory]
    [InlineData(1, 2)]
    [InlineData(8, 2)]
    [InlineData(20, 5)]
    [InlineData(1000, 8)]
    public void The_default_quota_is_a_quarter_of_the_disk_but_between_2_and_8_GiB(long disk, long quota) =>
        Assert.Equal(quota * GiB, DefaultQuota.ForDisk(disk * GiB));

    [Fact]
    public void The_default_quota_for_a_missing_directory_uses_the_disk_of_its_parent() => Assert.Equal(
        DefaultQuota.ForDisk(new DriveInfo(Path.GetTempPath()).TotalSize),
        DefaultQuota.For(Path.Combine(Path.GetTempPath(), Guid.NewGuid().ToString(), "data")));

    [Theory]
    [InlineData(32, 0)]
    [InlineData(33, 1)]
    [NotUnderWine]
    public async Task A_quota_above_32_GiB_logs_a_warning(long quota, int warnings)
    {
        DirectoryInfo directory = Directory.CreateTempSubdirectory("quorate-quota-");
        try
        {
            await using RunningServer server =
                await RunningServer.StartAsync(directory.FullName, Place.Find(), "--auto-tls", "--peer-auto-tls",
                    $"--quota-backend-bytes={quota * GiB}");
            await server.Log.LineAsync("enabled backend quota", $"{quota * GiB}");
            Assert.Equal(warnings, server.Log.Text.Split("quota exceeds the maximum value").Length - 1);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}
