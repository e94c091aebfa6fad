using Microsoft.AspNetCore.Builder;
using Quorate.Http.Hosting;
using Quorate.Http.Listening;
using Quorate.Server.Api;
using Quorate.Server.Hosting.Diagnostics;
using Quorate.Server.Hosting.Discovery;
using Quorate.Server.Logging;
using Quorate.Server.Operations;
using Quorate.Server.Operations.Corruption;
using Quorate.Server.Peers;
using Quorate.Server.Replication;
using Quorate.Server.Security;
using Member = Quorate.Server.Replication.Member;

namespace Quorate.Server.Hosting;

/// <summary>
/// A member with its listeners. The program etcd runs one, and other programs can embed one. It serves clients after it has
/// published its name and URLs in the cluster.
/// </summary>
public sealed partial class EtcdServer : IAsyncDisposable
{
    private static readonly TimeSpan s_peerDrainTime = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_drainStep = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan s_lastResponses = TimeSpan.FromMilliseconds(100);

    private readonly EtcdApi _api;
    private readonly ServiceContext _services;
    private readonly Tracing? _tracing;
    private readonly List<WebApplication> _clientSide = [];
    private readonly List<WebApplication> _peerSide = [];
    private readonly EtcdLog _log;
    private readonly Member _member;
    private readonly EtcdOptions _options;
    private BackgroundTasks? _backgroundTasks;
    private int _isStopped;

    private EtcdServer(Member member, EtcdOptions options, EtcdLog log)
    {
        _member = member;
        _options = options;
        _log = log;
        _services = new ServiceContext(member, ToApiOptions(options));
        _api = new EtcdApi(_services, member.Options.Metrics);
        _tracing = options.Boolean("enable-distributed-tracing") ? new Tracing(options, log) : null;
    }

    public IMember Member => _member;

    /// <summary>The URLs under which clients reach the member, including ports that the system has chosen.</summary>
    public IReadOnlyList<string> ClientUrls => [.. _options.Urls("advertise-client-urls").Select(url => url.Text)];

    /// <summary>The URLs under which other members reach this one, including ports that the system has chosen.</summary>
    public IReadOnlyList<string> PeerUrls => [.. _options.Urls("initial-advertise-peer-urls").Select(url => url.Text)];

    /// <summary>Completes with the reason when the member stops by itself.</summary>
    public Task<string> Stopped => _member.Stopped;

    /// <summary>Whether <see cref="StopAsync"/> was called.</summary>
    internal bool IsStopping => Volatile.Read(ref _isStopped) != 0;

    /// <summary>The error that ended the member; null if it did not fail.</summary>
    internal Exception? Failure => _member.Failure;

    /// <summary>Whether the member stopped because it was removed from the cluster.</summary>
    public bool WasRemoved => _member.WasRemoved;

    /// <summary>
    /// Whether the member stopped because its database is damaged. The next start copies another member's database.
    /// </summary>
    public bool MayHeal => _member.Failure is Storage.Bolt.BoltException && _member.Cluster.Members.Count > 1;

    /// <summary>
    /// Starts a member and returns when it serves clients. Throws an <see cref="OptionsException"/>, <see
    /// cref="StartException"/>, <see cref="BootstrapException"/> or <see cref="IOException"/> if the settings, the files or the
    /// cluster do not allow it.
    /// </summary>
    public static Task<EtcdServer> StartAsync(EtcdOptions options, EtcdLog log, CancellationToken cancellation = default) =>
        StartAsync(options, log, leaseTime: null, cancellation);

    /// <summary>Starts a member inside another program, and returns when it serves clients.</summary>
    /// <exception cref="ArgumentException">A flag has an unknown name or an invalid value.</exception>
    public static Task<EtcdServer> StartAsync(EtcdServerOptions options, CancellationToken cancellation = default) =>
        StartAsync(options.ToFlags(), options.OpenLog(), options.LeaseTime, cancellation);

    private static async Task<EtcdServer> StartAsync(EtcdOptions options, EtcdLog log, TimeProvider? leaseTime,
        CancellationToken cancellation)
    {
        options.Validate(log);
        options = DefaultHost.Apply(options, log);
        DataDirectory.Inspect(options.DataDirectory, log);
        TlsFiles peerTls = PeerTls(options, log), clientTls = ClientTls(options, log);
        using var sockets = new ListenerSockets(options.Boolean("socket-reuse-port"));
        BindPeers(options, peerTls, sockets, log);
        options = WithChosenPorts(options, sockets, ["listen-peer-urls"], ["initial-advertise-peer-urls", "initial-cluster"]);
        BindClients(options, clientTls, sockets, log);
        options = WithChosenPorts(options, sockets, ["listen-client-urls", "listen-client-http-urls", "listen-metrics-urls"],
            ["advertise-client-urls"]);
        bool isInitialized = Storage.Wal.WriteAheadLog.Exists(Storage.Files.LocalFileSystem.Instance, LogDirectory(options));
        StartLine.Write(options, isInitialized, log);
        OperationsOptions operations = ToOperationsOptions(options);
        DataDirectory.Prepare(options.DataDirectory, log);
        SettingNotes.Write(options, log);
        if (options.Boolean("memory-mlock"))
        {
            MemoryLock.Apply(log);
        }

        options = await DiscoverAsync(options, isInitialized, log, cancellation).ConfigureAwait(false);
        PeerTransport transport = CreateTransport(peerTls, options, log);
        var listeners = new HttpListeners(sockets);
        await using PeerSide peers = PeerSide.Begin(listeners, options, peerTls, transport, log,
            isNewCluster: !isInitialized && options.Text("initial-cluster-state") == "new");
        Member member = await StartMemberAsync(options, isInitialized, transport, log, leaseTime, cancellation)
            .ConfigureAwait(false);
        var server = new EtcdServer(member, options, log);
        try
        {
            await server.ServeAsync(listeners, peers, clientTls, operations, transport,
                cancellation).ConfigureAwait(false);
            return server;
        }
        catch
        {
            await server.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Stops the member: transfers its leadership, lets running calls end, and closes its files. Streams are
    /// ended; their clients can continue at another member.
    /// </summary>
    public async Task StopAsync()
    {
        if (Interlocked.Exchange(ref _isStopped, 1) != 0)
        {
            return;
        }

        (string, object?)[] who =
        [
            ("name", _options.Name), ("data-dir", _options.DataDirectory),
            ("advertise-peer-urls", _options.Urls("initial-advertise-peer-urls").Select(url => url.Text)),
            ("advertise-client-urls", _options.Urls("advertise-client-urls").Select(url => url.Text)),
        ];
        if (!WasRemoved)
        {
            _log.Info("closing etcd server", who);
        }

        if (_backgroundTasks is not null)
        {
            await _backgroundTasks.DisposeAsync().ConfigureAwait(false);
        }

        if (!_member.Stopped.IsCompleted)
        {
            // Transfer leadership first, while everything still works, so that the other members do not have to wait for an
            // election.
            await _member.HandOverAsync().ConfigureAwait(false);
        }

        await CloseClientSideAsync().ConfigureAwait(false);
        _tracing?.Dispose();
        await _member.StopAsync().ConfigureAwait(false);
        await ClosePeerSideAsync().ConfigureAwait(false);
        if (!WasRemoved)
        {
            _log.Info("closed etcd server", who);
        }
    }

    public ValueTask DisposeAsync() => new(StopAsync());

    /// <summary>
    /// Returns the options with the initial members that a first start finds through a discovery service or DNS.
    /// </summary>
    private static async Task<EtcdOptions> DiscoverAsync(EtcdOptions options, bool isInitialized, EtcdLog log,
        CancellationToken cancellation)
    {
        string token = options.Text("discovery-token");
        if (!options.UsesDiscovery)
        {
            return options;
        }

        if (isInitialized)
        {
            log.Warn("discovery token is ignored since cluster already initialized; valid logs are found",
                ("wal-dir", LogDirectory(options)));
            return options;
        }

        if (token.Length == 0)
        {
            return options.Text("discovery-srv").Length == 0 ? options : options.With([("initial-cluster",
                await DnsDiscovery.FindAsync(options, log, cancellation).ConfigureAwait(false))]);
        }

        if (options.Text("initial-cluster-state") == "existing")
        {
            throw new OptionsException("discovery URL should not be set when joining existing initial cluster");
        }

        using var service = new DiscoveryService(options, log);
        return options.With([("initial-cluster", await service.FindAsync(cancellation).ConfigureAwait(false)),
            ("initial-cluster-token", token)]);
    }

    private static string LogDirectory(EtcdOptions options) =>
        options.Text("wal-dir") is { Length: > 0 } given ? given : Path.Combine(options.DataDirectory, "member", "wal");

    private static async Task<Member> StartMemberAsync(EtcdOptions options, bool isInitialized, PeerTransport transport,
        EtcdLog log,
        TimeProvider? leaseTime, CancellationToken cancellation)
    {
        try
        {
            return await Replication.Member.StartAsync(ToMemberOptions(options, isInitialized,
                log) with
            { LeaseTime = leaseTime }, transport,
                cancellation).ConfigureAwait(false);
        }
        catch (BootstrapException error)
        {
            log.Error("bootstrap failed", ("error", error.Message));
            throw;
        }
    }

    private async Task ServeAsync(HttpListeners listeners, PeerSide peerSide, TlsFiles clientTls, OperationsOptions operations,
        PeerTransport transport,
        CancellationToken cancellation)
    {
        _member.Options.Metrics.Attach(_member);
        _member.LogSynced += _member.Options.Metrics.WalSync.Observe;
        _member.Options.Metrics.AttachFeatures(_options.Gates.All);
        Task peers = ServePeersAsync(peerSide, transport);
        Func<Task> serveClients;
        try
        {
            // Prepare the client listeners while the peer listeners start: each takes as long as everything before.
            serveClients = PrepareClients(listeners, clientTls);
        }
        finally
        {
            await peers.ConfigureAwait(false);
        }

        await ServeMetricsAsync(listeners, clientTls).ConfigureAwait(false);
        string[] urls = ["initial-advertise-peer-urls", "listen-peer-urls", "advertise-client-urls", "listen-client-urls",
            "listen-metrics-urls"];
        _log.Write(LogLevel.Info, "now serving peer/client/metrics",
            [("local-member-id", _member.Id.ToString("x")),
                .. urls.Select(name => (name, (object?)_options.Urls(name).Select(url => url.Text)))]);
        if (operations.InitialCorruptionCheck && _member.IsRestart)
        {
            await CheckInitiallyAsync(transport, cancellation).ConfigureAwait(false);
        }

        _backgroundTasks = new BackgroundTasks(_member, transport, operations);
        await Task.WhenAny(_member.Ready, _member.Stopped).WaitAsync(cancellation).ConfigureAwait(false);
        if (_member.Stopped.IsCompleted)
        {
            string reason = await _member.Stopped.ConfigureAwait(false);
            if (WasRemoved)
            {
                throw new MemberRemovedException(reason);
            }

            throw Failure as BootstrapException ?? (Exception)new IOException(reason);
        }

        await serveClients().ConfigureAwait(false);
        _ = Task.Run(_api.Complete, CancellationToken.None);
    }

    private async Task CheckInitiallyAsync(PeerTransport transport, CancellationToken cancellation)
    {
        _log.Info("starting initial corruption check", ("local-member-id", _member.Id.ToString("x")),
            ("timeout", _member.Options.RequestTimeout));
        try
        {
            await new CorruptionChecks(_member, transport).CheckInitiallyAsync(cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is not OperationCanceledException)
        {
            _log.Error("checkInitialHashKV failed", ("error", error.Message));
            throw;
        }

        _log.Info("initial corruption checking passed; no corruption", ("local-member-id", _member.Id.ToString("x")));
    }
}
