using System.Net;
using System.Net.Sockets;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Etcdctl.Commands;

namespace Quorate.Tools.Tests;

/// <summary>Tests what etcdctl says about the endpoints that it was given. Nothing is dialed.</summary>
public sealed class EndpointAdviceTests
{
    private static readonly Dictionary<string, string> s_dns = new()
    {
        ["h1"] = "10.0.0.1",
        ["h2"] = "10.0.0.2 2001:db8::2",
        ["all"] = "10.0.0.1 10.0.0.2 10.0.0.3 2001:db8::2",
        ["balancer"] = "10.0.0.9",
    };

    [Theory]
    [InlineData("all", "Warning: all has 3 addresses, and this command reaches only one of them. To reach every member, add "
        + "--cluster.")]
    [InlineData("h1,h2,unknown,10.0.0.1,unix://socket", "")]
    public async Task Only_a_name_for_several_hosts_gets_a_warning(string endpoints, string expected) =>
        Assert.Equal(expected, string.Concat(await SharedNameWarning.FindAsync(OptionsOf(endpoints), TimeSpan.FromMinutes(1))));

    /// <summary>The voters at 10.0.0.2 and 10.0.0.3 remain, and so do a learner and a voter that advertises loopback.</summary>
    [Theory]
    [InlineData("10.0.0.1", "10.0.0.1", "10.0.0.1", "http://10.0.0.2:2379,http://10.0.0.3:2379")]
    [InlineData("10.0.0.1", "h1,h2", "h1", "h2,http://10.0.0.3:2379")]
    [InlineData("h1", "10.0.0.1,all", "10.0.0.1", "all")]
    [InlineData("deleted", "deleted,h2", "deleted", "h2,http://10.0.0.3:2379")]
    [InlineData("10.0.0.1", "https://h1:2379", "https://h1:2379", "")]
    [InlineData("10.0.0.1", "all", "", "")]
    [InlineData("10.0.0.1", "h2,balancer,h1:3379", "", "")]
    [InlineData("127.0.0.1", "127.0.0.1", "", "")]
    public async Task An_endpoint_has_gone_if_it_led_only_to_the_removed_member(string removed, string endpoints, string gone,
        string instead)
    {
        await using var client = new ClusterConnection(OptionsOf(endpoints));

        (string[] Gone, string[] Instead) found = await GoneEndpointNotice.FindAsync(client, [At(removed)],
            [At("10.0.0.2"), At("10.0.0.3"), At("10.0.0.4") with { IsLearner = true }, At("127.0.0.1")]);

        Assert.Equal((gone, instead), (string.Join(',', found.Gone), string.Join(',', found.Instead)));
    }

    /// <summary>A client with TLS names its own endpoint in place of a plain URL.</summary>
    [Theory]
    [InlineData("h1", "http://localhost:2379", "http://localhost:2379")]
    [InlineData("https://localhost:12379", "http://10.0.0.1:2379", "https://HOST:12379")]
    public async Task A_suggested_join_has_loopback_only_if_advertised(string endpoint, string advertised, string expected)
    {
        await using var client = new ClusterConnection(OptionsOf(endpoint));

        Assert.Equal([expected], client.Endpoints.Resolver.JoinUrlsOf([advertised], ["http://10.0.0.1:2380"]));
    }

    private static MemberInfo At(string host) => new(1, host, [], [$"http://{host}:2379"], IsLearner: false);

    private static EtcdClientOptions OptionsOf(string endpoints) => Patient.Options with
    {
        Endpoints = endpoints.Split(','),
        Lookup = (name, _) => s_dns.TryGetValue(name, out string? addresses)
            ? Task.FromResult(Array.ConvertAll(addresses.Split(' '), IPAddress.Parse))
            : Task.FromException<IPAddress[]>(new SocketException((int)SocketError.HostNotFound)),
    };
}
