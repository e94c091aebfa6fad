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

    [Fact]
    public async Task A_directory_that_joined_without_the_flag_is_fenced_too()
    {
        await RunAsync("old", fences: false);
        File.WriteAllText($"{_volume}/old/member/joined-version", "3.7\n");
        await RunAsync("new");

        await AssertSupersededAsync("old", fences: false);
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
