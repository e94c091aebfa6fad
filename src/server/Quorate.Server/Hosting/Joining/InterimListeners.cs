using System.Globalization;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;
using Quorate.Http.Hosting;
using Quorate.Http.Listening;
using Quorate.Http.Tls;
using Quorate.Protocol;
using Quorate.Replication.Joining;
using Quorate.Server.Api;
using Quorate.Server.Logging;
using Quorate.Server.Security;

namespace Quorate.Server.Hosting.Joining;

/// <summary>
/// Answers on the client and metrics ports while a member with --join has no data or no vote yet. It tells probes that
/// the process is alive but not ready, and accepts the request to found a cluster. It speaks no HTTP/2, so gRPC clients choose
/// another member.
/// </summary>
internal sealed class InterimListeners(HttpListeners listeners, BoundSockets sockets, TlsFiles tls, EtcdLog log)
    : IAsyncDisposable
{
    private static readonly TimeSpan s_lastResponses = TimeSpan.FromMilliseconds(200);

    private WebApplication? _clients;
    private WebApplication? _metrics;
    private EtcdUrl[] _unbound = [];

    /// <summary>
    /// The URLs on 127.0.0.1 at which a spare (a member that waits until the cluster needs another voter) listens after it has
    /// closed its client ports on 0.0.0.0, so that local probes and tools still reach it.
    /// </summary>
    private EtcdUrl[] _standIns = [];
    private volatile bool _isSpare;

    /// <summary>Serves /metrics once the member runs; null before that.</summary>
    public RequestDelegate? Metrics { get; set; }

    public async Task OpenAsync(Joiner joiner, IReadOnlyList<EtcdUrl> clientUrls, IReadOnlyList<EtcdUrl> metricsUrls)
    {
        var gate = new TlsAcceptor(tls, "client", checksAddress: false, log) { RefusesHttp2 = true };
        EtcdUrl[] outward = Outward(clientUrls);
        await ServeClientsAsync().ConfigureAwait(false);

        // While it waits as a spare, the member closes the client ports that other hosts can reach. Go's client uses the first
        // address of a name that accepts a connection, and would otherwise get stuck at the spare.
        joiner.StandBy = async isSpare =>
        {
            _isSpare = isSpare;
            if (_unbound.Length != (isSpare ? outward.Length : 0))
            {
                await CloseAsync(Interlocked.Exchange(ref _clients, null)).ConfigureAwait(false);
                Unbind(isSpare ? outward : []);
                _standIns = [.. _unbound.Where(url => IsEverywhere(url) && clientUrls.Except(outward).All(each =>
                    each.Port != url.Port)).Select(url => EtcdUrl.Parse($"{url.Scheme}://127.0.0.1:{url.Port}")).Distinct()];
                sockets.Bind(_standIns);
                await ServeClientsAsync().ConfigureAwait(false);
            }
        };
        if (metricsUrls.Count > 0)
        {
            _metrics = await listeners
                .StartAsync(metricsUrls, ListenerKind.Interim, gate, application => application.Run(AnswerProbeAsync))
                .ConfigureAwait(false);
        }

        async Task ServeClientsAsync() => _clients =
            clientUrls.Except(_unbound).Concat(_standIns).ToArray() is not [_, ..] urls ? null
            : await listeners.StartAsync(urls, ListenerKind.Interim, gate, application => application.Run(context =>
                context.Request.Path == WaitingMember.Path ? AnswerFoundingAsync(context, joiner) : AnswerProbeAsync(context)))
                .ConfigureAwait(false);
    }

    /// <summary>
    /// Closes the client ports that other hosts can reach. It is called instead of <see cref="OpenAsync"/> for a spare that has
    /// restarted while it was copying the data.
    /// </summary>
    public void Refuse(IReadOnlyList<EtcdUrl> clientUrls) => Unbind(Outward(clientUrls));

    /// <summary>
    /// Stops answering and leaves all ports to the member. Ports that were closed while it was a spare are bound again.
    /// </summary>
    public async Task HandOverAsync()
    {
        await DisposeAsync().ConfigureAwait(false);
        Unbind([]);
    }

    public Task CloseMetricsAsync() => CloseAsync(Interlocked.Exchange(ref _metrics, null));

    /// <summary>Stops answering. The ports stay bound, and new connections wait for the member.</summary>
    public async ValueTask DisposeAsync()
    {
        await CloseMetricsAsync().ConfigureAwait(false);
        await CloseAsync(Interlocked.Exchange(ref _clients, null)).ConfigureAwait(false);
    }

    private static EtcdUrl[] Outward(IEnumerable<EtcdUrl> urls) =>
        [.. urls.Where(url => BoundSockets.PlaceOf(url) is IPEndPoint place && !IPAddress.IsLoopback(place.Address))];

    private static bool IsEverywhere(EtcdUrl url) =>
        BoundSockets.PlaceOf(url) is IPEndPoint place && place.Address.Equals(BoundSockets.Everywhere);

    /// <summary>
    /// Closes the listening sockets of exactly these URLs, so that they refuse connections, and binds again those that an earlier
    /// call has closed.
    /// </summary>
    private void Unbind(EtcdUrl[] urls)
    {
        Release(_standIns);
        sockets.Bind(_unbound);
        (_standIns, _unbound) = ([], urls);
        Release(urls);
    }

    private void Release(EtcdUrl[] urls)
    {
        foreach (EndPoint place in urls.Select(BoundSockets.PlaceOf).Distinct())
        {
            sockets.Detach(place).Dispose();
        }
    }

    private static async Task CloseAsync(WebApplication? application)
    {
        if (application is not null)
        {
            using var limit = new CancellationTokenSource(s_lastResponses);
            await ((IHost)application).StopAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await application.DisposeAsync().ConfigureAwait(false);
        }
    }

    private Task AnswerProbeAsync(HttpContext context)
    {
        const string Reason = "this member waits to join its cluster";
        if (context.Request.Path.StartsWithSegments("/livez", StringComparison.Ordinal))
        {
            return HttpEndpoints.TextAsync(context, StatusCodes.Status200OK, "ok\n");
        }

        if (_isSpare && context.Request.Path == "/metrics")
        {
            return HttpEndpoints.TextAsync(context, StatusCodes.Status200OK,
                "# HELP quorate_spare Exists on a host that waits as a spare.\n# TYPE quorate_spare gauge\nquorate_spare 1\n");
        }

        if (Metrics is not null && context.Request.Path == "/metrics")
        {
            return Metrics(context);
        }

        if (context.Request.Path != "/health")
        {
            return HttpEndpoints.TextAsync(context, StatusCodes.Status503ServiceUnavailable, $"{Reason}\n");
        }

        // Before /livez existed, liveness probes asked for /health?serializable=true, so that request is answered as healthy.
        // Plain /health asks for readiness, and fails.
        return context.Request.Query["serializable"] == "true"
            ? HttpEndpoints.TextAsync(context, StatusCodes.Status200OK, """{"health":"true","reason":""}""")
            : HttpEndpoints.TextAsync(context, StatusCodes.Status503ServiceUnavailable,
                $"{{\"health\":\"false\",\"reason\":\"{Reason}\"}}\n");
    }

    private async Task AnswerFoundingAsync(HttpContext context, Joiner joiner)
    {
        (int status, string text) = await DecideAsync(context.Request, joiner).ConfigureAwait(false);
        await HttpEndpoints.TextAsync(context, status, $"{text}\n").ConfigureAwait(false);
    }

    /// <summary>
    /// Returns the HTTP status and body for a request to <see cref="WaitingMember.Path"/>. A GET describes this waiting member,
    /// and a POST makes it found a new cluster.
    /// </summary>
    private async Task<(int Status, string Text)> DecideAsync(HttpRequest request, Joiner joiner)
    {
        // Refuse browsers, so that a web page cannot found a cluster. They send an Origin header with every POST, even from a
        // page whose host name an attacker has pointed at this host.
        if (request.Headers.Origin.Count > 0)
        {
            return (StatusCodes.Status403Forbidden, "pages in a browser cannot initialize a cluster");
        }

        if (request.Method == HttpMethods.Get)
        {
            return (StatusCodes.Status200OK, joiner.Describe().ToJson());
        }

        if (request.Method != HttpMethods.Post || request.Query["run"] is not [string run]
            || !int.TryParse(request.Query["size"], NumberStyles.None, CultureInfo.InvariantCulture, out int size))
        {
            return (StatusCodes.Status400BadRequest, "expected GET, or POST with the parameters run and size");
        }

        if (tls.Issued is not null && request.HttpContext.Connection.ClientCertificate is { } certificate
            && CommonName.Of(certificate) != "root")
        {
            return (StatusCodes.Status400BadRequest, "only root may initialize this cluster: use --cluster-secret");
        }

        try
        {
            int voters = await joiner.FoundAsync(run, size).ConfigureAwait(false);
            return (StatusCodes.Status200OK, voters.ToString(CultureInfo.InvariantCulture));
        }
        catch (EtcdException refusal)
        {
            return (refusal.IsTransient ? StatusCodes.Status409Conflict : StatusCodes.Status400BadRequest, refusal.Message);
        }
    }
}
