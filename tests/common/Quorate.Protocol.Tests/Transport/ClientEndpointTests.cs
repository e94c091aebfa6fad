using Quorate.Protocol.Transport;

namespace Quorate.Protocol.Tests.Transport;

public sealed class ClientEndpointTests
{
    [Theory]
    [InlineData("etcd0", "http://etcd0:2379/", "https://etcd0:2379/", "etcd0")]
    [InlineData(" Etcd_0:80 ", "http://etcd_0/", "https://etcd_0:80/", "etcd_0")]
    [InlineData(":2379", "http://127.0.0.1:2379/", "https://127.0.0.1:2379/", "127.0.0.1")]
    [InlineData("::1", "http://[::1]:2379/", "https://[::1]:2379/", "::1")]
    [InlineData("http://a", "http://a/", "http://a/", "a")]
    [InlineData("http://a:?x", "http://a/", "http://a/", "a")]
    [InlineData("HTTPS://a./v3", "https://a./", "https://a./", "a.")]
    [InlineData("unix:///run/etcd:1", "http://localhost/", "https://localhost/", "etcd")]
    [InlineData("unixs:etcd", "https://localhost/", "https://localhost/", "etcd")]
    [InlineData("unixhost:1", "http://unixhost:1/", "https://unixhost:1/", "unixhost")]
    public void An_endpoint_gives_the_URL_of_requests_and_the_name_to_verify(string text, string plain, string tls, string name)
    {
        var endpoint = ClientEndpoint.Parse(text);

        Assert.Equal((plain, tls, name), ($"{endpoint.ToUri(false)}", $"{endpoint.ToUri(true)}", endpoint.ServerName));
    }

    [Theory]
    [InlineData("http://", "neither a host nor a port")]
    [InlineData("/run/etcd.sock", "neither a host nor a port")]
    [InlineData("://a:1", "the scheme must be")]
    [InlineData("a:", "\"\" is not a valid port")]
    [InlineData("user@a:1", "must not contain \"@\"")]
    [InlineData("unix://", "the path of the socket is empty")]
    public void An_invalid_endpoint_is_refused_with_the_reason(string text, string reason) =>
        Assert.Contains(reason, Assert.Throws<ArgumentException>(() => ClientEndpoint.Parse(text)).Message,
            StringComparison.Ordinal);
}
