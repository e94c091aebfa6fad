using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Http.Hosting;
using Quorate.Http.Listening;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport;
using Quorate.Server.Api;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Endpoints;
using Quorate.Server.Hosting.Network;
using Quorate.Server.Hosting.Settings;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Hosting;

/// <summary>The listeners that serve a member's API. <see cref="ClientPorts"/> decides when they run.</summary>
internal sealed class ClientListeners(Member member, EtcdApi api, ServiceContext services, EtcdOptions options,
    HttpListeners listeners, TlsSettingsFactory tls, EtcdLog log)
{
    private static readonly TimeSpan s_step = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan s_lastResponses = TimeSpan.FromMilliseconds(100);

    private readonly CancellationTokenSource _cut = new();
    private readonly List<Listener> _built = [];
    private readonly List<Task> _closing = [];

    public Member Member => member;

    private bool ServesDiagnostics => options.Monitoring.EnablePprof.Value || log.IsEnabled(LogLevel.Debug);

    /// <summary>Creates the listeners. Doing that while the member is still starting saves time.</summary>
    public void Build()
    {
        IReadOnlyList<EtcdUrl> http = options.Member.ListenClientHttpUrls.Value;
        var gate = new TlsAcceptor(tls.Clients, TlsPort.Client, checksAddress: false, log)
        {
            SharesContext = ProcessWatchdog.OwnsProcess && tls.Peers is { DemandsCertificate: true } or { IsConfigured: false },
        };
        if (ServesDiagnostics)
        {
            log.Info("pprof is enabled", ("path", DiagnosticPages.Root));
        }

        if (http.Count == 0)
        {
            Add(options.ClientListenUrls, ListenerKind.Client, ListenerContent.GrpcAndHttp, "grpc+http");
            return;
        }

        Add(options.ClientListenUrls, ListenerKind.ClientGrpc, ListenerContent.Grpc, "grpc");
        Add(http, ListenerKind.ClientHttp, ListenerContent.Http, "http");

        void Add(IReadOnlyList<EtcdUrl> urls, ListenerKind kind, ListenerContent content, string traffic)
        {
            bool servesGrpc = content != ListenerContent.Http;
            Action<IServiceCollection>? addGrpcServices = servesGrpc ? api.AddTo : null;
            Action<ListenOptions>? handOverToHttp2Server = servesGrpc ? api.TakeHttp2 : null;
            _built.Add(new Listener(urls, traffic,
                listeners.Build(urls, kind, gate, built => Answer(built, content), addGrpcServices, handOverToHttp2Server)));
        }
    }

    /// <summary>Starts the listeners on the bound ports, and creates them anew if earlier ones were drained.</summary>
    public async Task StartAsync()
    {
        if (_built.Count == 0)
        {
            api.Resume();
            Build();
        }

        foreach ((IReadOnlyList<EtcdUrl> urls, string traffic, WebApplication application) in _built)
        {
            await application.StartAsync().ConfigureAwait(false);
            foreach (EtcdUrl url in urls)
            {
                log.Info("ready to serve client requests");
                string manner = url.IsTls ? "securely" : "insecurely; this is strongly discouraged!";
                log.Info($"serving client traffic {manner}", ("traffic", traffic), ("address", url.Address));
            }
        }
    }

    /// <summary>Binds the ports again, which <see cref="DrainAsync"/> has closed.</summary>
    public void Rebind() => listeners.BindAgain([.. options.ClientListenUrls, .. options.Member.ListenClientHttpUrls.Value]);

    /// <summary>Closes the ports, ends the long-lived calls, and waits for the other calls for at most this long.</summary>
    public async Task DrainAsync(TimeSpan limit)
    {
        api.Leave();
        _closing.RemoveAll(each => each.IsCompletedSuccessfully);
        _closing.AddRange(_built.Select(async listener =>
        {
            await ((IHost)listener.Application).StopAsync(_cut.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await listener.Application.DisposeAsync().ConfigureAwait(false);
        }));
        _built.Clear();

        // The listeners tell their connections on other threads, and until then those look idle.
        long end = Environment.TickCount64 + (long)limit.TotalMilliseconds;
        await Task.WhenAny(Task.WhenAll(_closing), Task.Delay(s_lastResponses)).ConfigureAwait(false);
        while ((services.EndlessCalls > 0 || (api.HasWork && !member.Stopped.IsCompleted)) && Environment.TickCount64 < end)
        {
            await Task.Delay(s_step).ConfigureAwait(false);
        }

        // Listeners without streams close by themselves after the last responses.
        await Task.WhenAny(Task.WhenAll(_closing), Task.Delay(s_lastResponses)).ConfigureAwait(false);
    }

    /// <summary>
    /// Gives running calls up to the member's request timeout to finish, and then closes all connections. A client that has read
    /// nothing of its response for <c>MemoryBudget.StallTime</c> is not waited for, unless its call is a long-lived one.
    /// </summary>
    public async Task CloseAsync()
    {
        await DrainAsync(member.Options.RequestTimeout).ConfigureAwait(false);
        await _cut.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(_closing).ConfigureAwait(false);
    }

    /// <summary>Answers a request for /metrics that has arrived at a client port while these listeners do not run.</summary>
    public async Task AnswerMetricsAsync(HttpContext context)
    {
        if (await HttpAccessCheck.PassAsync(context, services).ConfigureAwait(false))
        {
            await api.HandleMetricsPortAsync(context).ConfigureAwait(false);
        }
    }

    /// <summary>Adds etcd's API to a listener, and the diagnostic pages if they are enabled.</summary>
    private void Answer(WebApplication application, ListenerContent content)
    {
        if (ServesDiagnostics && content != ListenerContent.Grpc)
        {
            application.Use(next => context =>
                context.Request.Path.StartsWithSegments(DiagnosticPages.Root, StringComparison.Ordinal)
                ? AnswerDiagnosticsAsync(context)
                : next(context));
        }

        api.Map(application, content);
    }

    private async Task AnswerDiagnosticsAsync(HttpContext context)
    {
        if (await HttpAccessCheck.PassAsync(context, services).ConfigureAwait(false)
            && !await DiagnosticPages.TryAnswerAsync(context).ConfigureAwait(false))
        {
            await HttpEndpoints.NotFoundAsync(context).ConfigureAwait(false);
        }
    }

    private sealed record Listener(IReadOnlyList<EtcdUrl> Urls, string Traffic, WebApplication Application);
}
