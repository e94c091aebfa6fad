using Microsoft.Extensions.Time.Testing;
using Quorate.Client.Connections;
using Quorate.Client.Watching;

namespace Quorate.Client.Tests;

/// <summary>When a watch with a stream of its own, as in the proxy, takes its member for silent.</summary>
public sealed class SilentStreamCheckTests : IAsyncLifetime
{
    private readonly FakeTimeProvider _time = new();
    private readonly List<string> _actions = [];
    private FakeServer _server = null!;
    private Relay _relay = null!;
    private EtcdClient _client = null!;
    private Endpoint _endpoint = null!;
    private int _steps;

    public async ValueTask InitializeAsync()
    {
        _server = await FakeServer.StartAsync(new LeaderHealth(() => true));
        _relay = new Relay(_server.Endpoint);
        _client = new EtcdClient(Patient.Options with
        {
            Endpoints = [_relay.Endpoint],
            ConnectTimeout = Endpoint.Patience,
            WaitsForMember = true,
        });
        (_endpoint, _) = await _client.Connection.PrepareStreamAsync(null, null, TestContext.Current.CancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        await _client.DisposeAsync();
        await _relay.DisposeAsync();
        await _server.DisposeAsync();
    }

    [Theory]
    [InlineData(0, "end at 5")]
    [InlineData(2, "end at 20")]
    public void A_silent_stream_is_probed_and_then_ended_and_each_earlier_one_doubles_its_time(int silentStreams, string end)
    {
        using SilentStreamCheck check = Create(silentStreams);

        for (int request = 0; request < 30; request++)
        {
            check.ExpectResponse(mayEnd: true);
            Pass(steps: 1);
        }

        Assert.Equal(["probe at 2", end], _actions);
    }

    [Fact]
    public void A_member_that_is_slow_or_answers_only_the_probe_keeps_its_stream()
    {
        using SilentStreamCheck check = Create();

        for (int request = 0; request < 3; request++)
        {
            check.ExpectResponse(mayEnd: true);
            Pass(steps: 4);
            check.Heard();
        }

        Pass(steps: 30);
        Assert.Equal(["probe at 2", "probe at 6", "probe at 10"], _actions);
    }

    [Fact]
    public async Task A_silent_connection_is_given_up_even_if_the_stream_may_not_be_probed()
    {
        using SilentStreamCheck check = Create();
        MemberConnection connection = _endpoint.Connection;
        _relay.Hang();

        check.ExpectResponse(mayEnd: false);

        await Eventually.HoldsAsync(() =>
        {
            Pass(steps: 1);
            return connection.IsRetired;
        });
        Assert.Empty(_actions);
    }

    private SilentStreamCheck Create(int silentStreams = 0) => new(_endpoint, _time, silentStreams,
        probe: () => _actions.Add($"probe at {_steps}"), end: () => _actions.Add($"end at {_steps}"));

    private void Pass(int steps)
    {
        for (int step = 0; step < steps; step++)
        {
            _steps++;
            _time.Advance(SilentStreamCheck.Step);
        }
    }
}
