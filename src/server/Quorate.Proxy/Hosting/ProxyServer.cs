using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Hosting;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.CommandLine;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Hosting;
using Quorate.Http.Http2;
using Quorate.Http.Listening;
using Quorate.Http.Rpc;
using Quorate.Http.Tls;
using Quorate.Protocol;
using Quorate.Protocol.Health;
using Quorate.Proxy.Api;
using Quorate.Proxy.Leases;
using Quorate.Proxy.Metrics;
using Quorate.Proxy.Naming;
using Quorate.Proxy.Watching;

namespace Quorate.Proxy.Hosting;

/// <summary>
/// The running gRPC proxy: its listeners, its clients for the members, and the registration of its address in the cluster.
/// </summary>
internal sealed class ProxyServer : IAsyncDisposable
{
    /// <summary>The largest request that etcd's proxy accepts, in bytes. This proxy accepts at least as much.</summary>
    private const int UsualRequestBytes = 4 * 1024 * 1024;

    private const int MaxRequestBytes = 1 << 30;

    private readonly CancellationTokenSource _closing = new();
    private readonly List<WebApplication> _applications = [];
    private readonly EtcdClient _client;

    /// <summary>
    /// The client for lease renewals. It has its own connections, so that renewals never wait behind large responses to other
    /// calls.
    /// </summary>
    private readonly EtcdClient _renewing;
    private readonly EtcdClient _wide;
    private readonly ClusterConnection? _memberFinder;
    private readonly ProxyHttpEndpoints _http;
    private readonly Registration _registration;
    private readonly ProxyMetrics _metrics = new();
    private readonly HeapPlan _heap = new();
    private readonly Accounts _accounts;
    private readonly int _maxRequestBytes;
    private readonly Http2Server _http2;
    private Task _registering = Task.CompletedTask;
    private WatchProxy _watches = null!;

    private ProxyServer(GrpcProxyOptions options, UpstreamSettings members, ListenerSettings clients, EtcdLog log)
    {
        _memberFinder = members.MemberFinder;
        _client = members.CreateClient(UpstreamWindowSizes.Narrow);
        _renewing = members.CreateClient(UpstreamWindowSizes.Narrow);
        _wide = members.CreateClient(UpstreamWindowSizes.Wide);

        // The proxy must accept any request that it may forward to a member. If --max-send-bytes sets no limit, requests may have
        // up to 1 GiB, as far as the memory budget has room for them.
        _maxRequestBytes = Math.Clamp(members.Options.MaxSendBytes ?? MaxRequestBytes, UsualRequestBytes, MaxRequestBytes);

        // The default budget is a third of the heap. Unlike a member, the proxy holds no keys and no Raft log, so it takes one
        // and a half times as much. The budget must also have room for four requests of the maximum size.
        long limit = Math.Max(MemoryBudget.DefaultLimit / 2 * 3, 4L * (members.Options.MaxSendBytes ?? 0));
        var budget = new MemoryBudget(() => limit, TimeProvider.System, () => Math.Min(limit / 2, _heap.ShortCallRoom));
        _accounts = new Accounts(FairScheduler.Shared, budget) { Supervisor = Supervisor.ForProcess(log) };
        string prefix = options.Namespace;
        Keys = prefix.Length > 0 ? _client.InNamespace(prefix) : _client;
        _http = new ProxyHttpEndpoints(_client, Keys, _metrics, options.ServesDiagnostics);
        _registration = new Registration(Keys, options.AdvertisedUrl, options.ResolverPrefix.TrimEnd('/'),
            TimeSpan.FromSeconds(options.ResolverTtlSeconds), log);
        var lane = new WideWindowConnectionPool(prefix.Length > 0 ? _wide.InNamespace(prefix) : _wide, _accounts.Create());
        var calls = new GrpcDispatcher(MakeMethods(lane, options.LogsCalls ? log : null).Methods);
        _http2 = new Http2Server(_http.HandleAsync,
            head => GrpcCallHeaders.IsGrpc(head.Find("content-type")) ? calls.Find(head) : null,
            clients.Limits, new AccountFinder(_accounts));
        Supervisor.RegisterMetrics(_metrics.Registry);
        MemoryBudgetMetrics.Register(_metrics.Registry, _accounts.Budget);
    }

    private EtcdClient Keys { get; }

    private Supervisor Supervisor => _accounts.Supervisor;

    public static async Task<ProxyServer> StartAsync(GrpcProxyOptions options, EtcdLog log, CancellationToken cancellation)
    {
        ListenerSettings clients = ListenerSettings.From(options.Listen, options.Discovery, log);
        using var sockets = new BoundSockets(reusesPort: false);
        try
        {
            sockets.Bind(clients.Urls);
            log.Info("listening for gRPC proxy client requests", ("address", options.Listen.Address));
            UpstreamSettings members =
                await UpstreamSettings.FromAsync(options.Upstream, options.Discovery, log).ConfigureAwait(false);
            var server = new ProxyServer(options, members, clients, log);
            var listeners = new HttpListeners(sockets, server.Supervisor, log);
            listeners.Join(server._heap);
            listeners.RegisterMetrics(server._metrics.Registry);
            FairScheduler.Shared.Prepare();
            var gate = new TlsAcceptor(clients.Tls, TlsPort.Client, checksAddress: false, log);
            server._applications.Add(await listeners.StartAsync(clients.Urls, ListenerKind.Client, gate,
                application => application.Run(server._http.HandleAsync),
                takeHttp2: endpoint => KestrelHttp2HandOver.Attach(endpoint, () => server._http2)).ConfigureAwait(false));
            if (clients.MetricsUrls.Count > 0)
            {
                sockets.Bind(clients.MetricsUrls);
                server._applications.Add(await listeners.StartAsync(clients.MetricsUrls, ListenerKind.Metrics, gate,
                    application => application.Run(server._http.HandleAsync)).ConfigureAwait(false));
                log.Info("gRPC proxy listening for metrics", ("address", options.Listen.MetricsUrl));
            }

            CancellationToken closing = server._closing.Token;
            server._registering =
                server.Supervisor.RunAsync("registration", () => server._registration.RunAsync(closing), closing);
            return server;
        }
        catch (IOException error)
        {
            throw new CommandException(ExitCodes.Error, error.Message);
        }
    }

    /// <summary>
    /// Removes the proxy's registration from the cluster, stops the listeners, and disconnects from the members.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync().ConfigureAwait(false);
        await _registering.ConfigureAwait(false);
        await _watches.EndStreamsAsync().ConfigureAwait(false);
        foreach (WebApplication application in _applications)
        {
            // The cancelled token makes the stop not wait for open calls, because watches never end by themselves.
            await ((IHost)application).StopAsync(new CancellationToken(canceled: true))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await application.DisposeAsync().ConfigureAwait(false);
        }

        _http.Dispose();
        await _renewing.DisposeAsync().ConfigureAwait(false);
        await _wide.DisposeAsync().ConfigureAwait(false);
        await _client.DisposeAsync().ConfigureAwait(false);
        await (_memberFinder?.DisposeAsync() ?? default).ConfigureAwait(false);
        _closing.Dispose();
    }

    /// <param name="log">The log for calls; null to log none.</param>
    private GrpcMethodTable MakeMethods(WideWindowConnectionPool lane, EtcdLog? log)
    {
        var upstream = new Upstream(Keys, _accounts, mayRelay: Keys == _client && !_client.Options.NeverReadsBackwards, lane);
        var cache = new RangeCache(_metrics, _accounts.Create(), TimeProvider.System);
        var leader = new RequireLeaderEnforcer(_client, Supervisor);
        var methods = new GrpcMethodTable(method => new ProxyCallObserver(method, _maxRequestBytes, log));
        KV.BindService(methods, new KvProxy(upstream, cache));
        _watches = new WatchProxy(upstream, new SharedWatches(_metrics), leader);
        Watch.BindService(methods, _watches);
        Lease.BindService(methods, new LeaseProxy(upstream, _renewing, cache, leader, Supervisor));
        Cluster.BindService(methods, new ClusterProxy(upstream, _registration));
        Health.BindService(methods, new HealthProxy());
        new ForwardedServices(upstream, methods).Bind();
        return methods;
    }
}
