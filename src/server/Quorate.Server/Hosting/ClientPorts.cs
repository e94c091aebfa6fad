using Quorate.Diagnostics.Logging;
using Quorate.Replication;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Hosting.Joining;

namespace Quorate.Server.Hosting;

/// <summary>Decides who answers at a member's client ports, from the time when they are bound until the server stops.</summary>
/// <remarks>
/// A dismissal looks like a stop to clients, because a restart is what all of them handle: the port refuses connections, open
/// ones get a GOAWAY, watches end with UNAVAILABLE, and running calls finish. A port that accepted connections only to refuse
/// their calls would keep attracting clients from balancers and from names with several addresses.
/// </remarks>
/// <param name="beganWaiting">Called when the member begins to wait for its cluster, which may take any time.</param>
internal sealed class ClientPorts(InterimListeners interim, EtcdLog log, Action? beganWaiting) : IClientPorts, IWaitingPorts
{
    private static readonly TimeSpan s_step = TimeSpan.FromMilliseconds(100);

    /// <summary>How long a removal waits for running calls. It is short, because its caller has a deadline.</summary>
    private static readonly TimeSpan s_lastCalls = TimeSpan.FromSeconds(1);

    private readonly SemaphoreSlim _changing = new(1, 1);
    private State _state;
    private ClientListeners? _api;
    private long _reopenAt;

    private enum State
    {
        /// <summary>The member has not served yet. Connections queue, or get interim responses during a long wait.</summary>
        Waiting,
        Serving,

        /// <summary>
        /// The member is being removed. Connections are refused; if it has to stay for long, probes are answered.
        /// </summary>
        Dismissed,
        Closed,
    }

    public Task AnswerProbesAsync() => interim.IsOpen ? Task.CompletedTask : WaitAsync(founder: null, isSpare: false);

    /// <param name="founder">Null if the member waits to bootstrap its cluster.</param>
    public Task WaitAsync(Founder? founder, bool isSpare) => ChangeAsync(async () =>
    {
        bool isFirst = !interim.IsOpen;
        await interim.AwaitClusterAsync(founder, isSpare).ConfigureAwait(false);
        if (isFirst)
        {
            beganWaiting?.Invoke();
        }
    });

    /// <summary>Takes the listeners of a member that has started. From now on, that member owns the metrics ports.</summary>
    public Task AttachAsync(ClientListeners api) => ChangeAsync(() =>
    {
        _api = api;
        return interim.YieldMetricsAsync(api.AnswerMetricsAsync);
    });

    /// <summary>Begins to serve clients.</summary>
    public Task ServeAsync() => ChangeAsync(async () =>
    {
        await interim.CloseAsync().ConfigureAwait(false);
        interim.Restore();
        await OpenAsync().ConfigureAwait(false);
    });

    /// <remarks>The caller may be the member loop, or hold back its responses, so the work moves to another thread.</remarks>
    public Task DismissAsync() => Task.Run(() => ChangeAsync(async () =>
    {
        if (_api is not { Member: var member })
        {
            return;
        }

        TimeSpan closedFor = s_lastCalls + member.Options.RequestTimeout;
        Volatile.Write(ref _reopenAt, Environment.TickCount64 + (long)closedFor.TotalMilliseconds);
        if (_state == State.Serving)
        {
            log.Info("sending clients to other members, because this member is being removed");
            _state = State.Dismissed;
            member.Options.Supervisor.Run("client-ports", () => ReopenWhenDueAsync(member.Ending), member.Ending);
            await _api.DrainAsync(s_lastCalls).ConfigureAwait(false);
        }
    }));

    public void Recall() => Volatile.Write(ref _reopenAt, 0);

    /// <summary>Closes the ports for good.</summary>
    public Task CloseAsync() => ChangeAsync(async () =>
    {
        _state = State.Closed;
        await interim.DisposeAsync().ConfigureAwait(false);
        await (_api?.CloseAsync() ?? Task.CompletedTask).ConfigureAwait(false);
    });

    /// <summary>Answers at the bound ports: with the API or, if the member has been removed, only to probes.</summary>
    private async Task OpenAsync()
    {
        if (_api!.Member.IsLeaving)
        {
            await interim.AwaitExitAsync().ConfigureAwait(false);
            _state = State.Dismissed;
            return;
        }

        await _api.StartAsync().ConfigureAwait(false);
        _state = State.Serving;
    }

    private async Task ReopenWhenDueAsync(CancellationToken ending)
    {
        for (bool isDue = false; !isDue;)
        {
            await Task.Delay(s_step, ending).ConfigureAwait(false);
            await ChangeAsync(async () =>
            {
                isDue = Environment.TickCount64 >= Volatile.Read(ref _reopenAt);
                if (isDue)
                {
                    log.Warn(_api!.Member.IsLeaving ? "answering probes while this removed member is still needed"
                        : "taking clients again, because this member was not removed");
                    _api.Rebind();
                    await OpenAsync().ConfigureAwait(false);
                }
            }).ConfigureAwait(false);
        }
    }

    /// <summary>Makes one change at a time, and none after the ports have closed for good.</summary>
    private async Task ChangeAsync(Func<Task> change)
    {
        await _changing.WaitAsync().ConfigureAwait(false);
        try
        {
            await (_state == State.Closed ? Task.CompletedTask : change()).ConfigureAwait(false);
        }
        finally
        {
            _changing.Release();
        }
    }
}
