using Quorate.Server.Hosting;

namespace Quorate.Server.Tests.Hosting;

public sealed class MemoryShareTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-share-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task An_embedded_member_plans_with_its_share_and_exports_the_measured_heap_beside_it()
    {
        await using EtcdServer server = await EtcdServer.StartAsync(new EtcdServerOptions
        {
            DataDirectory = _directory.FullName,
            ListenClientUrls = ["http://127.0.0.1:0"],
            ListenPeerUrls = ["http://127.0.0.1:0"],
            MemoryBytes = 256 << 20,
            Flags = { ["unsafe-no-fsync"] = "true" },
        });
        using var http = new HttpClient();

        string metrics = await http.GetStringAsync($"{server.ClientUrls[0]}/metrics");

        Assert.Equal(135, server.Member.Options.Heap.DataLimit >> 20);
        Assert.Matches(@"\nquorate_memory_heap_bytes [1-9]", metrics);
        Assert.Matches(@"\nquorate_gc_pause_seconds_total \d", metrics);
    }
}
