using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;
using Quorate.Http.Hosting;
using Quorate.Http.Listening;
using Quorate.Http.Tls;
using Quorate.Server.Api;
using Quorate.Server.Api.Endpoints;
using Quorate.Server.Logging;
using Quorate.Server.Peers;
using Quorate.Server.Security;

namespace Quorate.Server.Hosting;

/// <summary>Opens and closes the listeners of a server (spec 06 §9, §11).</summary>
public sealed partial class EtcdServer
{
    private static void BindPeers(EtcdOptions options, TlsFiles tls, ListenerSockets sockets, EtcdLog log)
    {
        if (options.Boolean("socket-reuse-port") || options.Boolean("socket-reuse-address"))
        {
            log.Info("configuring socket options", ("reuse-address", options.Boolean("socket-reuse-address")),
                ("reuse-port", options.Boolean("socket-reuse-port")));
        }

        CipherSuiteNames.Parse(tls.CipherSuites);
        log.Info("configuring peer listeners", ("listen-peer-urls", options.PeerListenUrls.Select(url => url.Text)));
        try
        {
            if (options.PeerListenUrls.Any(url => url.IsTls))
            {
                EtcdUrl first = options.PeerListenUrls.First(url => url.IsTls);
                if (!tls.IsConfigured)
                {
                    throw new IOException($"cannot listen on TLS for {first.Address}: KeyFile and CertFile are not presented");
                }

                log.Info("starting with peer TLS", ("tls-info", tls.ToString()), ("cipher-suites", tls.CipherSuites));
                tls.Check();
            }
            else if (tls.IsConfigured)
            {
                // The certificates are still needed for connections to peers.
                tls.Check();
            }

            foreach (EtcdUrl url in options.PeerListenUrls)
            {
                WarnOfIgnoredCertificates(url, tls, "HTTP", "peer", options, log);
            }

            sockets.Bind(options.PeerListenUrls);
        }
        catch (IOException error)
        {
            log.Error("creating peer listener failed", ("error", error.Message));
            throw;
        }
    }

    private static void BindClients(EtcdOptions options, TlsFiles tls, ListenerSockets sockets, EtcdLog log)
    {
        IReadOnlyList<EtcdUrl> http = options.Urls("listen-client-http-urls"), metrics = options.Urls("listen-metrics-urls");
        log.Info("configuring client listeners", ("listen-client-urls", options.ClientListenUrls.Select(url => url.Text)));
        foreach (EtcdUrl url in options.ClientListenUrls.Concat(http).Where(url => url.IsTls && !tls.IsConfigured))
        {
            throw new IOException($"TLS key/cert (--cert-file, --key-file) must be provided for client url {url.Text} with HTTPS scheme");
        }

        foreach (EtcdUrl url in http.Where(url => options.ClientListenUrls.Any(other => other.Address == url.Address)))
        {
            throw new IOException($"cannot bind both --listen-client-urls and --listen-client-http-urls on the same url {url.Text}");
        }

        foreach (EtcdUrl url in metrics.Where(url => url.IsTls && !tls.IsConfigured))
        {
            throw new IOException("client TLS key/cert (--cert-file, --key-file) must be provided for metrics secure url");
        }

        if (options.ClientListenUrls.Concat(http).Concat(metrics).Any(url => url.IsTls))
        {
            log.Info("starting with client TLS", ("tls-info", tls.ToString()), ("cipher-suites", tls.CipherSuites));
            tls.Check();
            if (CipherSuiteNames.GetHttp2ValidationError(CipherSuiteNames.Parse(tls.CipherSuites)) is { } fault)
            {
                throw new IOException(fault);
            }
        }

        foreach (EtcdUrl url in options.ClientListenUrls.Concat(http).Concat(metrics))
        {
            WarnOfIgnoredCertificates(url, tls, "http or unix", "client", options, log);
        }

        sockets.Bind(options.ClientListenUrls);
        sockets.Bind(http);
        sockets.Bind(metrics);
    }

    /// <summary>Returns the options with the ports that the system has chosen instead of port 0.</summary>
    /// <param name="bound">The flags whose URLs were just bound, in this order.</param>
    /// <param name="named">Flags that contain the same URLs as the first of them.</param>
    private static EtcdOptions WithChosenPorts(EtcdOptions options, ListenerSockets sockets, string[] bound, string[] named)
    {
        List<(string Url, string Bound)> chosen = [.. sockets.DequeueChosenPorts()];
        if (chosen.Count == 0)
        {
            return options;
        }

        var changes = named.Select(name => (name, With(name, chosen))).ToList();
        foreach (string name in bound)
        {
            changes.Add((name, With(name, chosen)));
            foreach (EtcdUrl url in options.Urls(name))
            {
                chosen.Remove(chosen.Find(each => each.Url == url.Text));
            }
        }

        return options.With(changes);

        string With(string name, List<(string Url, string Bound)> ports) =>
            string.Join(',', options.Text(name).Split(',').Select(text =>
            ports.Find(each => text.Trim().EndsWith(each.Url, StringComparison.Ordinal)) is { Url: { } url, Bound: { } known }
                ? text.Trim()[..^url.Length] + known : text));
    }

    /// <summary>Warns if certificates are configured for a URL without TLS (spec 06 §9.2).</summary>
    private static void WarnOfIgnoredCertificates(EtcdUrl url, TlsFiles tls, string scheme, string side, EtcdOptions options,
        EtcdLog log)
    {
        if (url.IsTls)
        {
            return;
        }

        if (tls.IsConfigured)
        {
            log.Warn($"scheme is {scheme} while key and cert files are present; ignoring key and cert files",
                ($"{side}-url", url.Text));
        }

        string flag = side == "peer" ? "peer-client-cert-auth" : "client-cert-auth";
        if (options.Boolean(flag))
        {
            log.Warn($"scheme is {scheme} while --{flag} is enabled; ignoring client cert auth for this URL",
                ($"{side}-url", url.Text));
        }
    }

    private async Task ServePeersAsync(PeerSide side, PeerTransport transport)
    {
        _peerSide.Add(await side.OpenAsync(new PeerEndpoints(_member, _member, transport)).ConfigureAwait(false));
        foreach (EtcdUrl url in _options.PeerListenUrls)
        {
            _log.Info("serving peer traffic", ("address", url.Address));
        }
    }

    private async Task ServeMetricsAsync(HttpListeners listeners, TlsFiles tls)
    {
        if (_options.Urls("listen-metrics-urls") is { Count: > 0 } urls)
        {
            var gate = new TlsGate(tls, "client", checksAddress: true, _log);
            _peerSide.Add(await listeners.StartAsync(urls, ListenerKind.Metrics, gate, application =>
                application.Run(_api.HandleMetricsPortAsync))
                .ConfigureAwait(false));
            foreach (EtcdUrl url in urls)
            {
                _log.Info("serving metrics", ("address", url.Address));
            }
        }
    }

    /// <summary>Creates the client listeners while the member is still starting, which saves time.</summary>
    /// <returns>A function that starts them.</returns>
    private Func<Task> PrepareClients(HttpListeners listeners, TlsFiles tls)
    {
        IReadOnlyList<EtcdUrl> http = _options.Urls("listen-client-http-urls");
        var gate = new TlsGate(tls, "client", checksAddress: false, _log);
        if (ServesDiagnostics)
        {
            _log.Info("pprof is enabled", ("path", DiagnosticPages.Root));
        }

        if (http.Count == 0)
        {
            return Prepare(_options.ClientListenUrls, ListenerKind.Client, ListenerContent.GrpcAndHttp, "grpc+http");
        }

        Func<Task> grpc = Prepare(_options.ClientListenUrls, ListenerKind.ClientGrpc, ListenerContent.Grpc, "grpc");
        Func<Task> plain = Prepare(http, ListenerKind.ClientHttp, ListenerContent.Http, "http");
        return async () =>
        {
            await grpc().ConfigureAwait(false);
            await plain().ConfigureAwait(false);
        };

        Func<Task> Prepare(IReadOnlyList<EtcdUrl> urls, ListenerKind kind, ListenerContent content, string traffic)
        {
            WebApplication application = listeners.Build(urls, kind, gate, built => Answer(built, content),
                content == ListenerContent.Http ? null : _api.AddTo, content == ListenerContent.Http ? null : _api.TakeHttp2);
            _clientSide.Add(application);
            return async () =>
            {
                await application.StartAsync().ConfigureAwait(false);
                foreach (EtcdUrl url in urls)
                {
                    _log.Info("ready to serve client requests");
                    _log.Info(url.IsTls ? "serving client traffic securely"
                        : "serving client traffic insecurely; this is strongly discouraged!",
                        ("traffic", traffic), ("address", url.Address));
                }
            };
        }
    }

    /// <summary>Adds etcd's API to a client listener, and the diagnostic pages if they are enabled.</summary>
    private void Answer(WebApplication application, ListenerContent content)
    {
        if (ServesDiagnostics && content != ListenerContent.Grpc)
        {
            application.Use(next => context =>
                context.Request.Path.StartsWithSegments(DiagnosticPages.Root, StringComparison.Ordinal)
                ? AnswerDiagnosticsAsync(context)
                : next(context));
        }

        _api.Map(application, content);
    }

    private bool ServesDiagnostics => _options.Boolean("enable-pprof") || _log.IsEnabled(LogLevel.Debug);

    private async Task AnswerDiagnosticsAsync(HttpContext context)
    {
        if (await HttpGuard.PassAsync(context, _services).ConfigureAwait(false)
            && !await DiagnosticPages.TryAnswerAsync(context).ConfigureAwait(false))
        {
            await HttpEndpoints.NotFoundAsync(context).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Closes the client listeners. They accept no new calls; running calls may end, and the clients of streams are notified,
    /// within the time limit of a request. Then all connections are closed. Clients that have stopped reading their response are
    /// not waited for.
    /// </summary>
    private async Task CloseClientSideAsync()
    {
        using var cut = new CancellationTokenSource();
        _api.Leave();
        Task[] closing = [.. _clientSide.Select(application => ((IHost)application).StopAsync(cut.Token))];
        long begin = Environment.TickCount64;
        while ((_services.EndlessCalls > 0 || (_api.HasWork && !_member.Stopped.IsCompleted))
            && Environment.TickCount64 - begin < _member.Options.RequestTimeout.TotalMilliseconds)
        {
            await Task.Delay(s_drainStep).ConfigureAwait(false);
        }

        // Listeners without streams close by themselves after the last responses.
        Task all = Task.WhenAll(closing);
        await Task.WhenAny(all, Task.Delay(s_lastResponses)).ConfigureAwait(false);
        await cut.CancelAsync().ConfigureAwait(false);
        await all.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (WebApplication application in _clientSide)
        {
            await application.DisposeAsync().ConfigureAwait(false);
        }
    }

    private async Task ClosePeerSideAsync()
    {
        foreach (EtcdUrl url in _options.PeerListenUrls)
        {
            _log.Info("stopping serving peer traffic", ("address", url.Address));
        }

        foreach (WebApplication application in _peerSide)
        {
            using var limit = new CancellationTokenSource(s_peerDrainTime);
            await ((IHost)application).StopAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await application.DisposeAsync().ConfigureAwait(false);
        }

        foreach (EtcdUrl url in _options.PeerListenUrls)
        {
            _log.Info("stopped serving peer traffic", ("address", url.Address));
        }
    }
}
