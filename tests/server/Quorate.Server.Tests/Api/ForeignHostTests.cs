using System.Net;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.Logging;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Server.Api;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary><see cref="EtcdApi"/> is public, so it must also work without the product's listeners.</summary>
public sealed class ForeignHostTests
{
    [Fact]
    public async Task A_program_can_serve_the_API_on_a_Kestrel_of_its_own()
    {
        await using TestServer server = await TestServer.StartAsync();
        var api = new EtcdApi(new ServiceContext(server.Member, new ApiOptions()), new MemberMetrics());
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0, endpoint =>
        {
            endpoint.Protocols = HttpProtocols.Http2;
            api.TakeHttp2(endpoint);

            // Closes a connection that would reach Kestrel's own HTTP/2, so that the test cannot pass against that.
            endpoint.Use((ConnectionDelegate _) => _ => Task.CompletedTask);
        }));
        api.AddTo(builder.Services);
        await using WebApplication application = builder.Build();
        api.Map(application);
        await application.StartAsync();
        using var channel = GrpcChannel.ForAddress(application.Urls.Single());

        PutResponse response = await new KV.KVClient(channel).PutAsync(new PutRequest { Key = Calls.Bytes("a") });

        Assert.Equal(2, response.Header.Revision);
    }
}
