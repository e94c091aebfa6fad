using System.Net;
using System.Net.Sockets;
using System.Text;
using Quorate.Protocol.Transport.Proxies;

namespace Quorate.Protocol.Tests.Transport;

/// <summary>HTTPS_PROXY and NO_PROXY are interpreted as in Go programs.</summary>
public sealed class WebProxiesTests
{
    private const string Proxy = "http://user:secret@proxy.example:3128";

    [Theory]
    [InlineData("https://10.1.2.3", true)]
    [InlineData("https://s3.corp.example", true)]
    [InlineData("http://[::1]:9000", true)]
    [InlineData("https://s3.other.example", false)]
    public void The_proxy_of_NET_gets_the_same_exceptions(string url, bool isDirect) => Assert.Equal(isDirect,
        new ProxyWithExceptions(new System.Net.WebProxy(Proxy), new WebProxies("", "10.0.0.0/8,corp.example"))
            .GetProxy(new Uri(url)) is null);

    [Theory]
    [InlineData("", "192.168.10.1", false)]
    [InlineData("", "127.0.0.1", true)]
    [InlineData("", "127.8.9.10", true)]
    [InlineData("", "::1", true)]
    [InlineData("", "localhost", true)]
    [InlineData("*", "192.168.10.1", true)]
    [InlineData("192.168.10.1", "192.168.10.1", true)]
    [InlineData("192.168.10.1", "192.168.10.10", false)]
    [InlineData("192.168.10.1:2379", "192.168.10.1", true)]
    [InlineData("192.168.10.1:2380", "192.168.10.1", false)]
    [InlineData("10.0.0.0/8, 192.168.0.0/16", "192.168.10.1", true)]
    [InlineData("10.0.0.0/8", "192.168.10.1", false)]
    [InlineData("fd00::/8", "fd00::7", true)]
    [InlineData("example.org", "example.org", true)]
    [InlineData("example.org", "etcd.Example.org", true)]
    [InlineData("example.org", "myexample.org", false)]
    [InlineData(".example.org", "etcd.example.org.", true)]
    [InlineData(".example.org", "example.org", false)]
    [InlineData("*.example.org", "etcd.example.org", true)]
    [InlineData(".svc,.cluster.local", "etcd-0.etcd.deerror.svc.cluster.local", true)]
    [InlineData("example.org:2379", "example.org", true)]
    [InlineData("example.org:80", "example.org", false)]
    public void Loopback_hosts_and_hosts_in_NO_PROXY_bypass_the_HTTP_proxy(string direct, string host, bool isDirect) =>
        Assert.Equal(isDirect, new WebProxies(Proxy, direct).For(host, 2379) is null);

    [Theory]
    [InlineData("http://", "user@corp:pw", "user@corp:pw")]
    [InlineData("http://", @"OFFICE\user:pw", @"OFFICE\user:pw")]
    [InlineData("http://", "user:p#w/?%", "user:p#w/?%")]
    [InlineData("http://", "us%65r:p%40w", "user:p@w")]
    [InlineData("", "user:p://w", "user:p://w")]
    public void A_login_need_not_be_escaped(string scheme, string login, string expected)
    {
        Uri proxy = new WebProxies($"{scheme}{login}@proxy.example:3128", "").For("a.example", 2379)!;

        Assert.Equal(("http", "proxy.example:3128", expected),
            (proxy.Scheme, proxy.Authority, Uri.UnescapeDataString(proxy.UserInfo)));
    }

    [Fact]
    public void A_malformed_proxy_fails_only_the_connections_that_need_it_and_is_not_quoted()
    {
        var proxies = new WebProxies("http://user:hidden@proxy.example:port", "direct.example");

        Assert.Null(proxies.For("127.0.0.1", 2379));
        Assert.Null(proxies.For("direct.example", 2379));
        Assert.Equal("HTTPS_PROXY is not the URL of a web proxy, such as http://user:password@host:3128",
            Assert.Throws<IOException>(() => proxies.For("a.example", 2379)).Message);
    }

    /// <summary>Also checks that the reported proxy URL does not contain the proxy's password.</summary>
    [Fact]
    public void WebProxies_reports_the_use_of_an_HTTP_proxy_only_once_per_target_host()
    {
        List<string> reports = [];
        var proxies = new WebProxies("proxy.example:3128", "", (proxy, target) => reports.Add($"{proxy} {target}"));
        Assert.Equal(new Uri("http://proxy.example:3128"), proxies.For("a.example", 2379));
        proxies.For("a.example", 2379);
        new WebProxies(Proxy, "", (proxy, target) => reports.Add($"{proxy} {target}")).For("b.example", 1);
        Assert.Equal(["http://proxy.example:3128 a.example:2379", "http://proxy.example:3128 b.example:1"], reports);
        Assert.Null(new WebProxies("", "").For("a.example", 2379));
    }

    [Theory]
    [InlineData("HTTP/1.1 200 Connection established\r\nVia: x\r\n\r\nhello", null)]
    [InlineData("HTTP/1.0 407 Proxy Authentication Required\r\n\r\n", "refuses a connection to etcd.example:2379: 407 Proxy")]
    [InlineData("hello", "sent no HTTP response")]
    public async Task A_tunnel_through_an_HTTP_proxy_opens_only_after_the_proxy_accepts_the_CONNECT_request(
        string answer, string? error)
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        Task<string> serving = AnswerAsync(listener, answer);
        var proxy = new Uri($"http://us%65r:secret@{listener.LocalEndpoint}");
        using var connection = new TcpClient();
        await connection.ConnectAsync((IPEndPoint)listener.LocalEndpoint, TestContext.Current.CancellationToken);
        Task<Stream> opening = ProxyTunnel.OpenAsync(connection.GetStream(), proxy, "etcd.example", 2379,
            TestContext.Current.CancellationToken);
        if (error is null)
        {
            await using Stream tunnel = await opening;
            var first = new byte[5];
            await tunnel.ReadExactlyAsync(first, TestContext.Current.CancellationToken);
            Assert.Equal("hello", Encoding.ASCII.GetString(first));
        }
        else
        {
            Assert.Contains(error, (await Assert.ThrowsAsync<IOException>(() => opening)).Message);
        }

        Assert.Equal("CONNECT etcd.example:2379 HTTP/1.1\r\nHost: etcd.example:2379\r\n"
            + "Proxy-Authorization: Basic dXNlcjpzZWNyZXQ=\r\n\r\n", await serving);
    }

    private static async Task<string> AnswerAsync(TcpListener listener, string answer)
    {
        using TcpClient caller = await listener.AcceptTcpClientAsync(TestContext.Current.CancellationToken);
        NetworkStream stream = caller.GetStream();
        var request = new StringBuilder();
        var next = new byte[1];
        while (!request.ToString().EndsWith("\r\n\r\n", StringComparison.Ordinal))
        {
            await stream.ReadExactlyAsync(next, TestContext.Current.CancellationToken);
            request.Append((char)next[0]);
        }

        await stream.WriteAsync(Encoding.ASCII.GetBytes(answer), TestContext.Current.CancellationToken);
        return request.ToString();
    }
}
