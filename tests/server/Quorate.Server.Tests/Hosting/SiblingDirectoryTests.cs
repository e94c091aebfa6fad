using Quorate.Server.Hosting;
using Quorate.Server.Replication;

namespace Quorate.Server.Tests.Hosting;

/// <summary>Tests --fence-sibling-data-dirs. KubernetesManifestTests covers it in a restore of the chart's cluster.</summary>
public sealed class SiblingDirectoryTests : IDisposable
{
    private readonly string _volume = Directory.CreateTempSubdirectory("quorate-siblings-").FullName;

    public void Dispose() => Directory.Delete(_volume, recursive: true);

    [Fact]
    public async Task A_superseded_directory_does_not_start_even_without_the_flag()
    {
        await RunAsync("old");
        await RunAsync("new/");

        await AssertSupersededAsync("old", fences: true);
        await AssertSupersededAsync("old", fences: false);
        await RunAsync("new");
    }

    [Theory]
    [InlineData("founded-0-1", false, true)]
    [InlineData("restored-1-2", false, true)]
    [InlineData("restored-1-0", false, false)]
    [InlineData("recovered-1-2", false, true)]
    [InlineData("recovered-1-2", true, false)]
    public async Task A_directory_without_a_mark_is_fenced_unless_it_awaits_its_start(string lineage, bool isNewer, bool isFenced)
    {
        if (isNewer)
        {
            await RunAsync("own");
        }

        Directory.CreateDirectory($"{_volume}/other/member");
        File.WriteAllText($"{_volume}/other/member/history", $"{lineage}\n");
        await RunAsync("own");

        Assert.Equal(isFenced, File.ReadAllText($"{_volume}/other/member/history").Contains("was superseded"));
    }

    [Fact]
    public async Task Without_the_flag_a_member_fences_nothing()
    {
        await RunAsync("one");
        await RunAsync("two", fences: false);

        await RunAsync("one");
    }

    [Fact]
    [NotOnWindows]
    public async Task Other_files_and_a_link_to_the_own_directory_are_left_alone()
    {
        Directory.CreateSymbolicLink($"{_volume}/current", "data");
        Directory.CreateDirectory($"{_volume}/lost+found");
        File.WriteAllText($"{_volume}/audit.log", "");

        await RunAsync("data");
        await RunAsync("current");
        await RunAsync("data");

        Assert.Empty(Directory.GetFileSystemEntries($"{_volume}/lost+found"));
    }

    [Fact]
    public async Task A_fence_that_cannot_be_written_is_added_at_the_next_start()
    {
        await RunAsync("old");
        DirectoryInfo obstacle = Directory.CreateDirectory($"{_volume}/old/member/history.tmp");
        await RunAsync("new");
        obstacle.Delete();
        await RunAsync("new");

        await AssertSupersededAsync("old", fences: true);
    }

    private async Task AssertSupersededAsync(string folder, bool fences) => Assert.Equal(
        $"the data directory {Path.Combine(_volume, folder)} was superseded by {Path.Combine(_volume, "new")}",
        (await Assert.ThrowsAsync<BootstrapException>(() => RunAsync(folder, fences))).Message);

    private async Task RunAsync(string folder, bool fences = true)
    {
        await using EtcdServer server = await EtcdServer.StartAsync(new EtcdServerOptions
        {
            DataDirectory = Path.Combine(_volume, folder),
            ListenClientUrls = ["http://127.0.0.1:0"],
            ListenPeerUrls = ["http://127.0.0.1:0"],
            Flags = { ["fence-sibling-data-dirs"] = fences ? "true" : "false" },
        }, TestContext.Current.CancellationToken);
    }
}
