using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Hosting;
using Quorate.Replication.Context;
using Quorate.Server.Api;
using Quorate.Server.Logging;
using Member = Quorate.Server.Replication.Member;

namespace Quorate.Server.Hosting;

/// <summary>Closes a server's client listeners, when it stops or before its removal, and reopens them if it stays.</summary>
/// <remarks>
/// Both cases look the same to clients, because a restart is what all of them handle: the port refuses connections, open ones get
/// a GOAWAY, watches end with UNAVAILABLE, and running calls finish. A port that accepted connections only to refuse their calls
/// would keep attracting clients from balancers and from names with several addresses.
/// </remarks>
internal sealed class ClientPorts(Member member, EtcdApi api, ServiceContext services, EtcdLog log) : IClientPorts
{
    private static readonly TimeSpan s_step = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan s_lastResponses = TimeSpan.FromMilliseconds(100);

    /// <summary>How long a removal waits for running calls. It is short, because its caller has a deadline.</summary>
    private static readonly TimeSpan s_lastCalls = TimeSpan.FromSeconds(1);

    private readonly SemaphoreSlim _changing = new(1, 1);
    private readonly CancellationTokenSource _cut = new();
    private readonly List<WebApplication> _open = [];
    private readonly List<Task> _closing = [];
    private long _reopenAt;

    /// <summary>Binds the ports again, and starts new listeners; null once the server stops.</summary>
    public Func<Task>? Reopen { private get; set; }

    public void Add(WebApplication listener) => _open.Add(listener);

    /// <remarks>The caller may be the member loop, or hold back its responses, so the work moves to another thread.</remarks>
    public Task DismissAsync() => Task.Run(() => ChangeAsync(async () =>
    {
        Volatile.Write(ref _reopenAt, After(s_lastCalls + member.Options.RequestTimeout));
        if (_open.Count > 0)
        {
            log.Info("sending clients to other members, because this member is being removed");
            BeginClosing();
            member.Options.Supervisor.Run("client-ports", ReopenWhenDueAsync, member.Ending);
            await WaitForCallsAsync(s_lastCalls).ConfigureAwait(false);
        }
    }));

    public void Recall() => Volatile.Write(ref _reopenAt, 0);

    /// <summary>
    /// Closes the listeners for good. Running calls get up to the member's request timeout to finish, and then all connections
    /// are closed. A client that has read nothing of its response for <c>MemoryBudget.StallTime</c> is not waited for, unless its
    /// call is a long-lived one.
    /// </summary>
    public Task CloseAsync() => ChangeAsync(async () =>
    {
        Reopen = null;
        BeginClosing();
        await WaitForCallsAsync(member.Options.RequestTimeout).ConfigureAwait(false);
        await _cut.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(_closing).ConfigureAwait(false);
    });

    private static long After(TimeSpan time) => Environment.TickCount64 + (long)time.TotalMilliseconds;

    private void BeginClosing()
    {
        api.Leave();
        _closing.RemoveAll(each => each.IsCompletedSuccessfully);
        _closing.AddRange(_open.Select(async listener =>
        {
            await ((IHost)listener).StopAsync(_cut.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await listener.DisposeAsync().ConfigureAwait(false);
        }));
        _open.Clear();
    }

    private async Task WaitForCallsAsync(TimeSpan limit)
    {
        // The listeners tell their connections on other threads, and until then those look idle.
        long end = After(limit);
        await Task.WhenAny(Task.WhenAll(_closing), Task.Delay(s_lastResponses)).ConfigureAwait(false);
        while ((services.EndlessCalls > 0 || (api.HasWork && !member.Stopped.IsCompleted)) && Environment.TickCount64 < end)
        {
            await Task.Delay(s_step).ConfigureAwait(false);
        }

        // Listeners without streams close by themselves after the last responses.
        await Task.WhenAny(Task.WhenAll(_closing), Task.Delay(s_lastResponses)).ConfigureAwait(false);
    }

    private async Task ReopenWhenDueAsync()
    {
        for (bool isDue = false; !isDue;)
        {
            await Task.Delay(s_lastResponses, member.Ending).ConfigureAwait(false);
            await ChangeAsync(async () =>
            {
                isDue = Environment.TickCount64 >= Volatile.Read(ref _reopenAt);
                if (isDue && Reopen is not null && !member.IsLeaving)
                {
                    log.Warn("taking clients again, because this member was not removed");
                    api.Resume();
                    await Reopen().ConfigureAwait(false);
                }
            }).ConfigureAwait(false);
        }
    }

    private async Task ChangeAsync(Func<Task> change)
    {
        await _changing.WaitAsync().ConfigureAwait(false);
        try
        {
            await change().ConfigureAwait(false);
        }
        finally
        {
            _changing.Release();
        }
    }
}
