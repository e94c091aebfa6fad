using Quorate.Server.Hosting;

namespace Quorate.Server.Tests.Hosting;

/// <summary>A member accepts the same request headers with HTTP/1.1 as with HTTP/2.</summary>
public sealed class HeaderLimitTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-headers-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData(1, 60_000, 200)]
    [InlineData(500, 10, 200)]
    [InlineData(1, 66_000, 431)]
    public async Task Request_headers_may_have_64_KiB(int fields, int length, int status)
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        await using EtcdServer server = await EtcdServer.StartAsync(new EtcdServerOptions
        {
            DataDirectory = _directory.FullName,
            ListenClientUrls = ["http://127.0.0.1:0"],
            ListenPeerUrls = ["http://127.0.0.1:0"],
        }, cancellation);
        using var request = new HttpRequestMessage(HttpMethod.Get, $"{server.ClientUrls[0]}/version");
        for (int number = 0; number < fields; number++)
        {
            request.Headers.Add($"x-{number}", new string('x', length));
        }

        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using HttpResponseMessage response = await http.SendAsync(request, cancellation);
        Assert.Equal(status, (int)response.StatusCode);
    }
}
