using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Quorate.Diagnostics.Urls;
using Quorate.Server.Tests.Security;

namespace Quorate.Server.Tests.Hosting;

/// <summary>The resolution of host names in peer URLs at the first start of a member (spec 06 §7.3).</summary>
public sealed class HostNamesTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly RecordedLog _log = new();
    private int _lookups;

    [Theory]
    [InlineData("http://localhost:1", "http://localhost:1")]
    [InlineData("unix://a:1", "unix://a:1")]
    [InlineData("https://six:1", "https://[::1]:1")]
    [InlineData("http://both:1", "http://10.0.0.1:1")]
    public async Task The_host_name_in_a_peer_URL_is_resolved_to_an_IP_address_except_for_localhost_and_Unix_sockets(
        string url, string expected) => Assert.Equal(expected,
        await Names(name => name == "six" ? [IPAddress.IPv6Loopback] : [IPAddress.IPv6Loopback, IPAddress.Parse("10.0.0.1")])
            .ResolveAsync(url, CancellationToken.None));

    [Fact]
    public async Task A_failed_DNS_lookup_is_retried_until_the_host_name_resolves()
    {
        Task<string> resolving = Names(_ => ++_lookups < 5 ? throw HostNotFound() : [IPAddress.Loopback])
            .ResolveAsync("http://late:1", CancellationToken.None);
        await AdvanceTimeUntilAsync(resolving);
        Assert.Equal(("http://127.0.0.1:1", 5), (await resolving, _lookups));
    }

    [Fact]
    public async Task DNS_retries_for_all_host_names_share_one_timeout_of_30_seconds()
    {
        HostNames names = Names(_ => ++_lookups > 0 ? throw HostNotFound() : []);
        Task<string> first = names.ResolveAsync("http://never:1", CancellationToken.None);
        await AdvanceTimeUntilAsync(first);
        string reason = HostNotFound().Message;
        Assert.Equal($"failed to resolve \"http://never:1\" ({reason})",
            (await Assert.ThrowsAsync<IOException>(() => first)).Message);
        Assert.Equal(31, _lookups);
        await Assert.ThrowsAsync<IOException>(() => names.ResolveAsync("http://other:1", CancellationToken.None));
        Assert.Equal(32, _lookups);
    }

    private static SocketException HostNotFound() => new((int)SocketError.HostNotFound);

    private HostNames Names(Func<string, IPAddress[]> lookup) => new(_log.Log, _time, (name, _) =>
    {
        try
        {
            return Task.FromResult(lookup(name));
        }
        catch (SocketException error)
        {
            return Task.FromException<IPAddress[]>(error);
        }
    });

    /// <summary>
    /// Advances the fake clock until the task completes. This runs on a thread without a synchronization context, so that each
    /// retry runs inside the call to Advance.
    /// </summary>
    private Task AdvanceTimeUntilAsync(Task task) => Task.Run(() =>
    {
        while (!task.IsCompleted)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
        }
    });
}
