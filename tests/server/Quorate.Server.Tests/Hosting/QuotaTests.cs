using Quorate.Server.Hosting.Settings;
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
    public void The_default_backend_quota_is_a_quarter_of_the_disk_size_clamped_to_between_2_and_8_GiB(long disk, long quota) =>
        Assert.Equal(quota * GiB, DefaultQuota.ForDisk(disk * GiB));

    [Fact]
    public void The_default_backend_quota_uses_the_disk_size_of_a_parent_directory_if_the_data_directory_is_missing() =>
        Assert.Equal(
            DefaultQuota.ForDisk(new DriveInfo(Path.GetTempPath()).TotalSize),
            DefaultQuota.For(Path.Combine(Path.GetTempPath(), Guid.NewGuid().ToString(), "data")));

    [Theory]
    [InlineData(32, 0)]
    [InlineData(33, 1)]
    [NotUnderWine]
    public async Task The_server_logs_a_warning_if_the_backend_quota_exceeds_32_GiB(long quota, int warnings)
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
