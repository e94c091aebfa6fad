using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Quorate.Server.Hosting;
using Quorate.Server.Tests.Security;

namespace Quorate.Server.Tests.Hosting;

/// <summary>Host names at the first start of a member (spec 06 §7.3).</summary>
public sealed class HostNamesTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly RecordedLog _log = new();
    private int _asked;

    [Theory]
    [InlineData("http://localhost:1", "http://localhost:1")]
    [InlineData("unix://a:1", "unix://a:1")]
    [InlineData("https://six:1", "https://[::1]:1")]
    [InlineData("http://both:1", "http://10.0.0.1:1")]
    public async Task An_address_takes_the_place_of_the_name(string url, string expected) => Assert.Equal(expected,
        await Names(name => name == "six" ? [IPAddress.IPv6Loopback] : [IPAddress.IPv6Loopback, IPAddress.Parse("10.0.0.1")])
            .ResolveAsync(url, CancellationToken.None));

    [Fact]
    public async Task A_name_that_comes_late_is_waited_for()
    {
        Task<string> resolving = Names(_ => ++_asked < 5 ? throw Unknown() : [IPAddress.Loopback])
            .ResolveAsync("http://late:1", CancellationToken.None);
        await PassAsync(resolving);
        Assert.Equal(("http://127.0.0.1:1", 5), (await resolving, _asked));
    }

    [Fact]
    public async Task Names_without_an_address_are_waited_for_half_a_minute_together()
    {
        HostNames names = Names(_ => ++_asked > 0 ? throw Unknown() : []);
        Task<string> first = names.ResolveAsync("http://never:1", CancellationToken.None);
        await PassAsync(first);
        string reason = Unknown().Message;
        Assert.Equal($"failed to resolve \"http://never:1\" ({reason})",
            (await Assert.ThrowsAsync<IOException>(() => first)).Message);
        Assert.Equal(31, _asked);
        await Assert.ThrowsAsync<IOException>(() => names.ResolveAsync("http://other:1", CancellationToken.None));
        Assert.Equal(32, _asked);
    }

    private static SocketException Unknown() => new((int)SocketError.HostNotFound);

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
    /// On a thread without a context, so that what waits for a second continues within the call that lets it pass.
    /// </summary>
    private Task PassAsync(Task task) => Task.Run(() =>
    {
        while (!task.IsCompleted)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
        }
    });
}
