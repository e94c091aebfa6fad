using System.Net;
using Microsoft.AspNetCore.Connections;
using Quorate.Diagnostics.Logging;
using Quorate.Fairness;
using Quorate.Http.Listening;

namespace Quorate.Http.Tests;

public sealed class ConnectionShedderTests
{
    private readonly List<Client> _clients = [];
    private readonly ConnectionShedder _shedder;
    private long _room;

    public ConnectionShedderTests() => _shedder = new(() => _room << 20, new EtcdLog(LogLevel.Error, (_, _, _) => { }));

    [Theory]
    [InlineData(0, "")]
    [InlineData(-1, "c")]
    [InlineData(-7, "cd")]
    [InlineData(-12, "acd")]
    [InlineData(-1000, "acde")]
    public void The_host_that_holds_most_loses_its_largest_connection_and_a_few_always_stay(long room, string closed)
    {
        Connect((1, 10), (2, 2), (2, 6), (2, 5), (2, 4), (3, 3));
        _room = room;

        Assert.Equal(closed, Shed());
    }

    [Fact]
    public void No_further_connection_is_closed_for_memory_that_is_about_to_be_freed()
    {
        Connect((1, 30), (2, 20), (3, 10));
        _room = -5;
        Assert.Equal(("a", "a"), (Shed(), Shed()));

        _clients[0].Features.Get<ConnectionHeapBytes>()!.Add(-30 << 20);

        Assert.Equal("ab", Shed());
    }

    private void Connect(params (long Host, long Mebibytes)[] clients)
    {
        foreach ((long host, long mebibytes) in clients)
        {
            _clients.Add(new Client { ConnectionId = $"{(char)('a' + _clients.Count)}" });
            _clients[^1].RemoteEndPoint = new IPEndPoint(host, _clients.Count);
            _shedder.Track(_clients[^1], mebibytes << 20);
        }
    }

    private string Shed()
    {
        _shedder.Shed();
        return string.Concat(_clients.Where(client => client.IsAborted).Select(client => client.ConnectionId));
    }

    private sealed class Client : DefaultConnectionContext
    {
        public bool IsAborted { get; private set; }

        public override void Abort(ConnectionAbortedException abortReason) => IsAborted = true;
    }
}
