using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;
using Quorate.Diagnostics.Logging;
using Quorate.Http.Hosting;
using Quorate.Http.Listening;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Server.Hosting.Joining;

/// <summary>
/// The listeners of an <see cref="InterimResponder"/>. They only borrow the bound sockets, and speak no HTTP/2, so gRPC clients
/// choose another member. The caller makes one change at a time.
/// </summary>
internal sealed class InterimListeners(EtcdOptions options, HttpListeners listeners, BoundSockets sockets, TlsFiles tls,
    EtcdLog log) : IAsyncDisposable
{
    private static readonly TimeSpan s_lastResponses = TimeSpan.FromMilliseconds(200);

    private readonly EtcdUrl[] _clientUrls = [.. options.ClientListenUrls, .. options.Member.ListenClientHttpUrls.Value];
    private volatile InterimResponder _responder = new(options.Name, tls);
    private WebApplication? _clients;
    private WebApplication? _metrics;
    private EtcdUrl[] _unbound = [];

    /// <summary>
    /// The URLs on 127.0.0.1 at which a spare (a member that waits until the cluster needs another voter) listens after it has
    /// closed its client ports on 0.0.0.0, so that local probes and tools still reach it.
    /// </summary>
    private EtcdUrl[] _standIns = [];

    public bool IsOpen { get; private set; }

    private EtcdUrl[] Bound => [.. _clientUrls.Except(_unbound), .. _standIns];

    private TlsAcceptor Gate => field ??= new(tls, TlsPort.Client, checksAddress: false, log) { RefusesHttp2 = true };

    /// <summary>Answers on the client and metrics ports for a member that waits for its cluster or its data.</summary>
    /// <param name="founder">Null if the member waits to bootstrap its cluster.</param>
    public async Task AwaitClusterAsync(Founder? founder, bool isSpare)
    {
        _responder = _responder with { Founder = founder, IsSpare = isSpare, Bootstraps = founder is null };
        if (!IsOpen && options.Monitoring.ListenMetricsUrls.Value is { Count: > 0 } metricsUrls)
        {
            _metrics = await StartAsync(metricsUrls, context => _responder.AnswerProbeAsync(context)).ConfigureAwait(false);
        }

        // While it waits as a spare, the member closes the client ports that other hosts can reach. Go's client uses the first
        // address of a name that accepts a connection, and would otherwise get stuck at the spare.
        EtcdUrl[] closed = isSpare ? [.. _clientUrls.Where(IsOutward)] : [];
        if (!IsOpen || _unbound.Length != closed.Length)
        {
            await CloseAsync().ConfigureAwait(false);
            Restore();
            Release(_unbound = closed);
            _standIns = [.. closed
                .Where(url => IsEverywhere(url) && _clientUrls.Except(closed).All(each => each.Port != url.Port))
                .Select(url => EtcdUrl.Parse($"{url.Scheme}://127.0.0.1:{url.Port}")).Distinct()];
            sockets.Bind(_standIns);
            await OpenAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Answers on the client ports for a member that was removed, and still runs.</summary>
    public Task AwaitExitAsync()
    {
        _responder = _responder with { Founder = null, IsSpare = false, Bootstraps = false };
        return OpenAsync();
    }

    /// <summary>Leaves the metrics ports to the member, which from now on also answers /metrics at the client ports.</summary>
    public Task YieldMetricsAsync(RequestDelegate metrics)
    {
        _responder = _responder with { Metrics = metrics };
        return StopAsync(Interlocked.Exchange(ref _metrics, null));
    }

    /// <summary>Stops answering on the client ports. They stay bound, and new connections wait.</summary>
    public Task CloseAsync()
    {
        IsOpen = false;
        return StopAsync(Interlocked.Exchange(ref _clients, null));
    }

    /// <summary>Binds the client ports again that a spare has closed.</summary>
    public void Restore()
    {
        Release(_standIns);
        _standIns = [];
        sockets.Bind(_unbound);
        _unbound = [];
    }

    /// <summary>Stops answering, and closes the client ports on which it has answered.</summary>
    public async ValueTask DisposeAsync()
    {
        EtcdUrl[] borrowed = IsOpen ? Bound : [];
        await StopAsync(Interlocked.Exchange(ref _metrics, null)).ConfigureAwait(false);
        await CloseAsync().ConfigureAwait(false);
        Release(borrowed);
    }

    private static bool IsOutward(EtcdUrl url) =>
        BoundSockets.PlaceOf(url) is IPEndPoint place && !IPAddress.IsLoopback(place.Address);

    private static bool IsEverywhere(EtcdUrl url) =>
        BoundSockets.PlaceOf(url) is IPEndPoint place && place.Address.Equals(BoundSockets.Everywhere);

    private static async Task StopAsync(WebApplication? application)
    {
        if (application is not null)
        {
            using var limit = new CancellationTokenSource(s_lastResponses);
            await ((IHost)application).StopAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await application.DisposeAsync().ConfigureAwait(false);
        }
    }

    private async Task OpenAsync()
    {
        _clients = Bound is not [_, ..] urls ? null
            : await StartAsync(urls, context => _responder.AnswerAsync(context)).ConfigureAwait(false);
        IsOpen = true;
    }

    private Task<WebApplication> StartAsync(IReadOnlyList<EtcdUrl> urls, RequestDelegate answer) =>
        listeners.StartAsync(urls, ListenerKind.Interim, Gate, application => application.Run(answer));

    /// <summary>Closes the listening sockets of exactly these URLs, so that they refuse connections.</summary>
    private void Release(EtcdUrl[] urls)
    {
        foreach (EndPoint place in urls.Select(BoundSockets.PlaceOf).Distinct())
        {
            BoundSockets.Close(sockets.Detach(place));
        }
    }
}
