using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Quorate.Http.Listening;

namespace Quorate.Http.Tests;

public sealed class HalfCloseTests
{
    [Theory]
    [InlineData("GET", null, false, false)]
    [InlineData("GET", "websocket", false, true)]
    [InlineData("POST", null, false, true)]
    [InlineData("POST", null, true, false)]
    public async Task A_waiting_call_ends_at_once_and_a_response_after_a_time(string method, string? upgrade, bool hasResponse,
        bool endsAtOnce)
    {
        using var input = new CancellationTokenSource();
        var connection = new DefaultConnectionContext { ConnectionClosed = input.Token };
        var heartbeat = new Heartbeat();
        connection.Features.Set<IConnectionHeartbeatFeature>(heartbeat);
        var http = new DefaultHttpContext { Request = { Method = method, Headers = { Upgrade = upgrade } } };
        Task serving = HalfClose.ServeAsync(connection, _ =>
        {
            http.Features.Set(connection.Features.Get<HalfClose>());
            return HalfClose.HandleAsync(http, _ => Task.Delay(Timeout.Infinite, connection.ConnectionClosed));
        });
        if (hasResponse)
        {
            HalfClose.KeepResponse(http);
        }

        await input.CancelAsync();

        for (int beat = 0; beat < HalfClose.MaxHeartbeats; beat++)
        {
            Assert.Equal(endsAtOnce, connection.ConnectionClosed.IsCancellationRequested);
            heartbeat.Tick?.Invoke();
        }

        Assert.True(connection.ConnectionClosed.IsCancellationRequested);
        await Assert.ThrowsAsync<TaskCanceledException>(() => serving);
    }

    private sealed class Heartbeat : IConnectionHeartbeatFeature
    {
        public Action? Tick { get; private set; }

        public void OnHeartbeat(Action<object> action, object state) => Tick += () => action(state);
    }
}
