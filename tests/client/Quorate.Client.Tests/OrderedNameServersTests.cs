using System.Collections.Concurrent;
using DnsClient;
using Quorate.Protocol.Transport.NameResolution;
using NameServer = Quorate.Tests.Support.NameServer;

namespace Quorate.Client.Tests;

public sealed class OrderedNameServersTests
{
    [Theory]
    [InlineData(false, 0)]
    [InlineData(true, 1)]
    public async Task The_second_server_is_asked_after_SERVFAIL_but_not_after_NXDOMAIN(bool fails, int records)
    {
        using NameServer first = new([]) { Fails = fails }, second = new(new() { ["a.example"] = [(0, 0, 1, "m1")] });
        var lookup = new LookupClient(first.Address, second.Address);

        Assert.Equal(records, (await SrvLookup.QueryAsync("a.example.", lookup, null, CancellationToken.None)).Count);
    }

    [Fact]
    public async Task Every_server_is_asked_before_one_is_asked_again()
    {
        var asked = new ConcurrentQueue<int>();
        using NameServer first = new([]) { Fails = true, Asked = () => asked.Enqueue(1) },
            second = new([]) { Fails = true, Asked = () => asked.Enqueue(2) };
        var settings = new ResolverSettings(["options attempts:3 timeout:30"]);
        var lookup = new LookupClient(new LookupClientOptions(first.Address, second.Address)
        {
            Retries = settings.Options.Retries,
            Timeout = settings.Options.Timeout,
        });

        Assert.Empty(await SrvLookup.QueryAsync("a.example.", lookup, settings, CancellationToken.None));
        Assert.Equal([1, 2, 1, 2, 1, 2], asked);
    }
}
