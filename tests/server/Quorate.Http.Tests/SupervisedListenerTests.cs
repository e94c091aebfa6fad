using System.Net;
using System.Threading.Channels;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Time.Testing;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Http.Listening;

namespace Quorate.Http.Tests;

/// <summary>The test plays Kestrel's accept loop, on a listener that allows one connection.</summary>
public sealed class SupervisedListenerTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly Port _port = new();
    private readonly List<string> _failures = [];
    private readonly List<string> _lines = [];
    private bool _isPoolIdle = true;
    private int _collections;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1, SupervisedListenerFactory.MissedChecks)]
    [InlineData(0, SupervisedListenerFactory.MissedChecksWithoutCollection)]
    public async Task A_loop_that_stops_asking_ends_the_member_unless_it_may_be_waiting_for_the_pool(int collections, int checks)
    {
        await using IConnectionListener listener = await BindAsync();
        ValueTask<ConnectionContext?> accepting = listener.AcceptAsync(Cancellation);
        Check(100);
        _port.Connect(Cancellation);
        await accepting;
        (_isPoolIdle, _collections) = (false, collections);
        Check(100);
        _isPoolIdle = true;
        Check(checks - 1);
        Assert.Empty(_failures);
        Check(1);
        Assert.Equal(["127.0.0.1:1 no longer accepts connections"], _failures);
    }

    [Fact]
    public async Task At_the_limit_a_connection_waits_for_another_to_close()
    {
        await using IConnectionListener listener = await BindAsync();
        using var first = new CancellationTokenSource();
        _port.Connect(first.Token);
        _port.Connect(Cancellation);
        await listener.AcceptAsync(Cancellation);
        ValueTask<ConnectionContext?> second = listener.AcceptAsync(Cancellation);
        Check(100);
        Assert.False(second.IsCompleted);
        await first.CancelAsync();
        Assert.NotNull(await second);

        ValueTask<ConnectionContext?> third = listener.AcceptAsync(Cancellation);
        await listener.UnbindAsync(Cancellation);
        Assert.Null(await third);
        Check(100);
        Assert.Empty(_failures);
        Assert.Equal("the connection limit is reached; new connections wait", _lines[0]);
    }

    private void Check(int times)
    {
        for (int check = 0; check < times; check++)
        {
            _time.Advance(SupervisedListenerFactory.CheckInterval);
        }
    }

    private ValueTask<IConnectionListener> BindAsync()
    {
        var supervisor = new Supervisor(log: null, _time);
        supervisor.EndWith((_, error) => _failures.Add(error.Message));
        var limit = new ConnectionLimit("test", new ConnectionCapacity(new HeapPlan()), most: 1,
            new EtcdLog(LogLevel.Info, (_, message, _) => _lines.Add(message)));
        return new SupervisedListenerFactory(_port, limit, supervisor, _time)
        {
            IsPoolIdle = () => _isPoolIdle,
            FullCollections = () => _collections,
        }.BindAsync(_port.EndPoint, Cancellation);
    }

    private sealed class Port : IConnectionListenerFactory, IConnectionListener
    {
        private readonly Channel<ConnectionContext?> _waiting = Channel.CreateUnbounded<ConnectionContext?>();

        public EndPoint EndPoint { get; } = new IPEndPoint(IPAddress.Loopback, 1);

        public void Connect(CancellationToken closed) =>
            _waiting.Writer.TryWrite(new DefaultConnectionContext { ConnectionClosed = closed });

        public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken) => new(this);

        public ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken) =>
            _waiting.Reader.ReadAsync(cancellationToken);

        public ValueTask UnbindAsync(CancellationToken cancellationToken) => default;

        public ValueTask DisposeAsync() => default;
    }
}
