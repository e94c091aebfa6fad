using System.Net;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>A member is added with a peer URL that points to an unrelated web server.</summary>
public sealed class StrangerTests
{
    /// <summary>Also checks that the cluster keeps accepting writes.</summary>
    [Theory]
    [InlineData(HttpStatusCode.Forbidden)]
    [InlineData(HttpStatusCode.Gone)]
    [InlineData(HttpStatusCode.OK)]
    public async Task A_member_logs_a_peer_as_unhealthy_if_the_peer_URL_points_to_an_unrelated_web_server(HttpStatusCode status)
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        string url = Host.Loopback().PeerUrl;
        using var webServer = new HttpListener { Prefixes = { $"{url}/" } };
        webServer.Start();
        _ = AnswerAsync(webServer, status);
        Ctl ctl = Ctl.To(cluster.Members[0]);

        await ctl.RunAsync("member", "add", "m2", "--learner", $"--peer-urls={url}");

        Assert.Equal($"the server responding with status {(int)status} is not a member of an etcd cluster",
            (await cluster.Members[0].LineAsync("prober detected unhealthy status"))["error"]);
        await ctl.RunAsync("put", "key", "value");
    }

    /// <summary>Responds to every request with the given status. Ends with an exception when the listener is closed.</summary>
    private static async Task AnswerAsync(HttpListener listener, HttpStatusCode status)
    {
        while (true)
        {
            HttpListenerContext call = await listener.GetContextAsync();
            await call.Request.InputStream.CopyToAsync(Stream.Null);
            call.Response.StatusCode = (int)status;
            call.Response.Close();
        }
    }
}
