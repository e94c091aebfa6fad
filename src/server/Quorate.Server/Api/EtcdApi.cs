using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Quorate.Fairness;
using Quorate.Http.Http2;
using Quorate.Http.Rpc;
using Quorate.Replication;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Endpoints;
using Quorate.Server.Api.Gateway;
using Quorate.Server.Api.Rpc;
using Quorate.Server.Api.Services;
using Quorate.Server.Api.Tenants;

namespace Quorate.Server.Api;

/// <summary>
/// Everything that a member serves to clients: gRPC, the JSON gateway, health and metrics (spec 01, 03 §8, §9). A listener
/// registers the required services with <see cref="AddTo"/>, and passes its requests on with <see cref="Map"/>.
/// </summary>
internal sealed class EtcdApi
{
    private readonly ServiceContext _context;
    private readonly GrpcServices _services;
    private readonly GrpcDispatcher _dispatcher;
    private readonly Func<JsonGateway> _createGateway;
    private readonly HttpEndpoints _http;
    private readonly ConsoleEndpoints? _browser;
    private readonly OldClientAdvice _oldClients;
    private Http2Server? _http2;
    private JsonGateway? _gateway;
    private object? _gatewayLock;

    public EtcdApi(ServiceContext context, MemberMetrics metrics)
    {
        _context = context;
        _oldClients = new OldClientAdvice(context);
        _services = new GrpcServices(context);
        _dispatcher = new GrpcDispatcher(GrpcRoutes.Make(_services, context, metrics).Methods);
        _http = new HttpEndpoints(context.Member, metrics, new MetricsLogin(context, metrics));
        LimitMetrics.Register(metrics.Registry, context.Limits);
        new UserLoadMetrics(context.Limits, context.Calls.Load.Users).Register(metrics.Registry);
        new ReachedLimitMonitor(context.Member, context.Limits).Start();
        _browser = ConsoleEndpoints.Create(context, _dispatcher, _services.Documents);
        _createGateway = () => new JsonGateway(_services, context, metrics);
    }

    /// <summary>
    /// Whether a stopping server still has calls to wait for: calls that are being handled, or whose clients are receiving the
    /// response and have not stalled. Long-lived calls, such as watches, are counted by <c>ServiceContext.EndlessCalls</c>.
    /// </summary>
    internal bool HasWork =>
        _context.GatewayWork.HasWork(MemoryBudget.StallTime) || _http2?.HasWork(MemoryBudget.StallTime) == true;

    /// <summary>
    /// The JSON gateway; null if it is disabled. The first JSON request creates it, because most members never get one.
    /// </summary>
    private JsonGateway? Gateway =>
        _context.Options.EnableGateway ? LazyInitializer.EnsureInitialized(ref _gateway, ref _gatewayLock, _createGateway) : null;

    /// <summary>
    /// Configures how a listener's Kestrel server decodes request headers, so that it accepts those that etcd accepts.
    /// </summary>
    public void AddTo(IServiceCollection services) =>
        services.Configure<KestrelServerOptions>(kestrel => kestrel.RequestHeaderEncodingSelector = LenientHeaderEncodings.Of!);

    /// <summary>Handles all requests of a listener that no earlier middleware has handled.</summary>
    public void Map(IApplicationBuilder application, ListenerContent content = ListenerContent.GrpcAndHttp)
    {
        Task HandleAsync(HttpContext context) => content switch
        {
            ListenerContent.Grpc => _dispatcher.HandleAsync(context, _context.AccountFinder),
            ListenerContent.Http => HandleHttpAsync(context),
            _ => IsForGrpc(context) ? _dispatcher.HandleAsync(context, _context.AccountFinder) : HandleHttpAsync(context),
        };

        application.UseWebSockets();
        application.Run(HandleAsync);
        if (content != ListenerContent.Http)
        {
            _http2 = new Http2Server(application.Build(),
                head => GrpcCallHeaders.IsGrpc(head.Find("content-type")) ? _dispatcher.Find(head) : null,
                _context.Options.Http2, _context.AccountFinder)
            {
                StreamSize = 7 * 1024,
            };
        }
    }

    /// <summary>
    /// Reports to clients that watch the server's health that it is stopping, and signals long-lived calls, such as watches, to
    /// end.
    /// </summary>
    internal void Leave()
    {
        _services.Health.SetClosed(true);
        _context.NoteStopping();
    }

    /// <inheritdoc cref="WatchService.NotifyBeforeStopAsync"/>
    internal Task NotifyBeforeStopAsync() => _services.Watches.NotifyBeforeStopAsync();

    /// <summary>Records the revision at which serving begins, so that the first writes have times too.</summary>
    internal void MarkRevision() => _services.Documents.MarkRevision();

    /// <summary>Undoes <see cref="Leave"/> for the calls to come.</summary>
    internal void Resume()
    {
        _context.NoteResuming();
        _services.Health.SetClosed(false);
    }

    /// <summary>
    /// Makes Quorate's own HTTP/2 server handle the HTTP/2 connections of an endpoint that serves gRPC. Kestrel handles all other
    /// connections.
    /// </summary>
    public void TakeHttp2(ListenOptions endpoint) => KestrelHttp2HandOver.Attach(endpoint, () => _http2);

    /// <summary>Handles a request to a metrics listener, which serves only metrics and health.</summary>
    public async Task HandleMetricsPortAsync(HttpContext context)
    {
        if (!HttpEndpoints.TryRedirect(context) && !await _http.TryHandleAsync(context, isMetricsPort: true))
        {
            await HttpEndpoints.NotFoundAsync(context);
        }
    }

    /// <summary>
    /// Whether a request on a listener for both gRPC and HTTP is for gRPC. Without TLS, all HTTP/2 requests are. With TLS, only
    /// HTTP/2 requests with gRPC's content type are (spec 03 §8.5).
    /// </summary>
    private static bool IsForGrpc(HttpContext context) =>
        HttpProtocol.IsHttp2(context.Request.Protocol)
            && (context.Features.Get<ITlsConnectionFeature>() is null || GrpcCallHeaders.IsGrpc(context.Request.ContentType));

    private static bool IsProbe(string path) => path is "/health" or "/version"
        || path.StartsWith("/livez", StringComparison.Ordinal) || path.StartsWith("/readyz", StringComparison.Ordinal);

    private async Task HandleHttpAsync(HttpContext context)
    {
        if (!await HttpAccessCheck.PassAsync(context, _context) || HttpEndpoints.TryRedirect(context))
        {
            return;
        }

        string path = context.Request.Path.Value ?? "/";
        if (path.StartsWith("/v3", StringComparison.Ordinal) && Gateway is { } gateway
            && await gateway.TryHandleAsync(context, path))
        {
            return;
        }

        if (!IsProbe(path))
        {
            // Metrics and the console's data take far longer than a small call, so they wait for a turn from the fair scheduler.
            // Health probes never wait.
            await _context.AccountFinder.ChargesOf(context).Account.StartJob().TurnAsync();
            context.RequestAborted.ThrowIfCancellationRequested();
        }

        if (_browser is not null && await _browser.TryHandleAsync(context, path))
        {
            return;
        }

        if (!await _http.TryHandleAsync(context, isMetricsPort: false))
        {
            await (context.Request.Path.StartsWithSegments("/v2", StringComparison.Ordinal)
                ? _oldClients.RefuseV2Async(context)
                : HttpEndpoints.NotFoundAsync(context));
        }
    }
}
