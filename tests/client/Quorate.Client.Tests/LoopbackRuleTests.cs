using System.Net;
using Quorate.Client.Connections;
using Quorate.Client.Members;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

/// <summary>Tests which advertised URLs may get a login. Nothing is dialed.</summary>
public sealed class LoopbackRuleTests
{
    [Theory]
    [InlineData(false, "10.0.0.1:2379", "http://127.0.0.1:2379")]
    [InlineData(false, "10.0.0.1:2379", "http://10.0.0.1:2379 http://localhost:2379")]
    [InlineData(false, "10.0.0.1:2379", "http://0.0.0.0:2379")]
    [InlineData(false, "10.0.0.1:2379", "http://[::]:2379")]
    [InlineData(false, "10.0.0.1:2379", "http://[::ffff:127.0.0.1]:2379")]
    [InlineData(false, "10.0.0.1:2379", "http://A.LOCALHOST.:2379")]
    [InlineData(false, "10.0.0.1:2379", "unix://etcd")]
    [InlineData(false, "127.0.0.1:12379", "http://127.0.0.1:2379")]
    [InlineData(false, "127.0.0.2:2379", "http://127.0.0.1:2379")]
    [InlineData(true, "10.0.0.1:2379", "http://10.0.0.2:2379")]
    [InlineData(true, "127.0.0.1:2379", "http://localhost:2379 http://127.0.0.1:22379")]
    [InlineData(true, "localhost:2379", "http://0.0.0.0:2379 http://127.0.0.2:2379")]
    [InlineData(true, "unix://one", "unix://one unix://two")]
    public async Task The_last_URL_gets_a_login_only_if_it_is_remote_or_an_endpoint_shows_a_local_cluster(bool isAllowed,
        string endpoint, string advertised)
    {
        await using var client = new ClusterConnection(new() { Endpoints = [endpoint], Token = "t" });
        var urls = new CallableUrls(client);

        urls.Learn(ListOf(advertised.Split(' ')));

        Assert.Equal(isAllowed, urls.Allows(advertised.Split(' ')[^1]));
        Assert.True(urls.Allows(endpoint));
    }

    [Theory]
    [InlineData("127.0.1.1", true)]
    [InlineData("10.0.0.1", false)]
    public void An_advertised_name_shows_a_local_cluster_if_it_resolves_to_loopback(string address, bool isAllowed)
    {
        var own = new EndpointAddress(new Uri("http://h1:2379"), new IPEndPoint(IPAddress.Parse(address), 2379), "h1");

        Assert.Equal(isAllowed, new LoopbackRule([own], ["http://h1:2379"]).Allows("http://127.0.0.1:22379"));
    }

    [Fact]
    public async Task A_client_without_a_login_calls_any_URL()
    {
        await using var client = new ClusterConnection(new() { Endpoints = ["10.0.0.1:2379"] });

        Assert.True(new CallableUrls(client).Allows("http://127.0.0.1:2379"));
    }

    [Fact]
    public async Task A_local_cluster_stays_callable_after_the_member_at_the_endpoint_was_removed()
    {
        await using var client = new ClusterConnection(new() { Endpoints = ["127.0.0.1:1"], Token = "t" });
        var urls = new CallableUrls(client);

        urls.Learn(ListOf("http://127.0.0.1:1"));
        urls.Learn(ListOf("http://127.0.0.1:2"));

        Assert.True(urls.Allows("http://127.0.0.1:2"));
    }

    [Theory]
    [InlineData("http://127.0.0.1:2", true)]
    [InlineData("http://10.0.0.1:2379", false)]
    public async Task A_client_within_a_member_goes_by_the_URL_of_that_member(string own, bool isAllowed)
    {
        await using var client =
            new ClusterConnection(new() { Endpoints = [$"http://{CallableUrls.HostingMember}"], Token = "t" });
        var urls = new CallableUrls(client);

        urls.Learn(ListOf(own, "http://127.0.0.1:3"));

        Assert.Equal(isAllowed, urls.Allows("http://127.0.0.1:3"));
    }

    /// <summary>Returns a list with one member for each URL, as the first member sends it.</summary>
    private static MemberListResponse ListOf(params string[] urls) => new()
    {
        Header = new() { MemberId = 1 },
        Members = { urls.Select((url, index) => new Member { ID = (ulong)index + 1, ClientURLs = { url } }) },
    };
}
