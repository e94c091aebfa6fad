using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Quorate.Extensions.Tests.Documents;

namespace Quorate.Orleans.Clustering.Tests;

public sealed class DocumentTests
{
    [Fact]
    public Task The_code_blocks_of_the_README_compile_and_run() => Document.RunAsync(
        "src/client/Quorate.Orleans.Clustering/README.md", builder =>
        builder.Services.Configure<EndpointOptions>(options =>
        {
            options.AdvertisedIPAddress = IPAddress.Loopback;
            (options.SiloPort, options.GatewayPort) = (FreePort(), FreePort());
        }));

    private static int FreePort()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        return ((IPEndPoint)listener.LocalEndpoint).Port;
    }
}
