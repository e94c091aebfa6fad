using System.Diagnostics;
using System.Runtime.ExceptionServices;
using Quorate.Auth;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Http.Hosting;
using Quorate.Http.Listening;
using Quorate.Http.Tls;
using Quorate.Replication;
using Quorate.Replication.Background;
using Quorate.Replication.Context;
using Quorate.Replication.Running;
using Quorate.Replication.Start;
using Quorate.Replication.Start.Joining;
using Quorate.Server.Hosting.Diagnostics;
using Quorate.Server.Hosting.Discovery;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Joining;
using Quorate.Server.Hosting.Network;
using Quorate.Server.Hosting.Settings;
using Quorate.Server.Hosting.Startup;
using Quorate.Server.Peers;
using Quorate.Server.Recording;
using Quorate.Server.Replication;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Server.Hosting;

/// <summary>
/// Starts an <see cref="EtcdServer"/> from its flags: validates them, binds the ports, starts the member, and opens its
/// listeners.
/// </summary>
internal sealed class EtcdServerStarter(EtcdOptions flags, EtcdLog log)
{
    private readonly MemberRunner _runner = new(TimeProvider.System);

    /// <summary>
    /// The flags including the addresses and ports that an earlier start attempt has chosen, so that a repeated attempt uses the
    /// same ones. It is null without --join, and until an attempt has completed <c>PrepareAsync</c>.
    /// </summary>
    private EtcdOptions? _completed;
    private AdvertisedHosts? _chosen;
    private PeerHostChoice? _peerHost;
    private EmptyDirectoryWatcher? _empty;
    private AuditLog? _audit;
    private bool _isEmbedded;

    /// <inheritdoc cref="MemberOptions.LeaseTime"/>
    public TimeProvider? LeaseTime { get; init; }

    /// <summary>The bytes of memory that a hosting program leaves to the member; 0 for all.</summary>
    public long MemoryShare { get; init; }

    /// <summary>
    /// Called with the advertised client URLs as soon as their ports are bound, but not again by an attempt that reuses those
    /// ports. The start continues only when the task that it returns has completed.
    /// </summary>
    public Func<IReadOnlyList<string>, Task>? PortsBound { get; init; }

    /// <summary>Called when a member begins to wait: to bootstrap or, with --join, for its address, cluster or data.</summary>
    public Action? Waiting { get; init; }

    /// <summary>The server of the current attempt; null until it serves.</summary>
    public EtcdServer? Server { get; private set; }

    /// <summary>Starts an embedded member, and returns when it serves and, with --join, has its intended role.</summary>
    public async Task<EtcdServer> RunAsync(CancellationToken cancellation)
    {
        _isEmbedded = true;
        RunOutcome outcome = await RunAsync(() => AttemptAsync(cancellation), () => Task.FromResult(false), cancellation)
            .ConfigureAwait(false);
        Exception? error = outcome switch
        {
            RunOutcome.Serve => null,
            RunOutcome.Retire retired => retired.StartError,
            RunOutcome.Fail failed => failed.StartError,
            RunOutcome.Retry => throw new UnreachableException("the runner makes the retries"),
        };
        if (error is not null)
        {
            ExceptionDispatchInfo.Throw(error);
        }

        return Server!;
    }

    /// <summary>Runs the member of the program etcd, as <see cref="MemberRunner.RunAsync"/> describes.</summary>
    /// <param name="exiting">
    /// Abandons a start, which runs on another thread because it may block on a database that another process has open.
    /// </param>
    public Task<RunOutcome> RunProgramAsync(Func<EtcdServer, Task<bool>> waitForEnd, CancellationToken exiting) => RunAsync(
        () => Task.Run(() => AttemptAsync(CancellationToken.None), exiting).WaitAsync(exiting), () => waitForEnd(Server!),
        exiting);

    private Task<RunOutcome> RunAsync(Func<Task> start, Func<Task<bool>> waitForEnd, CancellationToken cancellation)
    {
        _runner.Retrying = PrepareRetry;
        return _runner.RunAsync(start, waitForEnd, cancellation);
    }

    private void PrepareRetry(RetryReason reason)
    {
        Server = null;
        if (reason == RetryReason.DataAppeared)
        {
            // If the files are complete, drop the watcher, so that the next attempt starts from them. If not, keep it: the files
            // may have vanished after a failed copy, and the next copy may begin at any moment.
            if (_empty is { IsComplete: true })
            {
                _empty = null;
            }

            log.Info(_empty is null ? "starting again with the data that has appeared" : "starting again without data");
        }
    }

    private async Task AttemptAsync(CancellationToken cancellation)
    {
        FairScheduler.Shared.Prepare();
        FairScheduler.Disk.Prepare();
        PasswordWork.Prepare();
        ProcessWatchdog.Current?.Resume();
        using var sockets = new BoundSockets(flags.Member.SocketReusePort.Value);
        try
        {
            Prepared prepared = await PrepareAsync(_completed ?? flags, sockets, cancellation).ConfigureAwait(false);
            _completed = flags.Join.IsUsed ? prepared.Options : null;

            // Opening the database blocks while it is locked, which must not happen on the thread of an embedding program.
            Server = await Task.Run(() => StartAsync(prepared, sockets, cancellation), cancellation).ConfigureAwait(false);
        }
        finally
        {
            await (Interlocked.Exchange(ref _audit, null)?.DisposeAsync() ?? default).ConfigureAwait(false);
        }
    }

    /// <summary>Checks the flags, binds the ports, creates the data directory, and finds the initial members.</summary>
    private async Task<Prepared> PrepareAsync(EtcdOptions given, BoundSockets sockets, CancellationToken cancellation)
    {
        given.Validate(log);
        if (given.Join.IsUsed)
        {
            new SpareLearnerData(LocalFileSystem.Instance, given.DataDirectory, given.WalDirectory).FinishDiscarding();
        }

        bool isInitialized = _empty is null && WriteAheadLog.Exists(LocalFileSystem.Instance, given.WalDirectory);
        if (given.Join.IsUsed && !isInitialized)
        {
            _empty ??= EmptyDirectoryWatcher.OnThisHost(given.DataDirectory, given.WalDirectory);
        }

        EtcdOptions unbound = await ChooseAddressesAsync(given, cancellation).ConfigureAwait(false);
        if (_empty is not null)
        {
            new PlainPeerPortGuard(flags, unbound.PeerListenUrls).CheckNewMember();
        }

        DataDirectorySetup.RefuseOtherLayout(unbound.DataDirectory, unbound.Name);
        DataDirectorySetup.Inspect(unbound.DataDirectory, log);

        var tls = new TlsSettingsFactory(unbound, log);
        (TlsFiles peerTls, TlsFiles clientTls) = (tls.Peers, tls.Clients);
        var binder = new PortBinder(sockets, log);
        EtcdOptions bound = binder.BindClients(binder.BindPeers(unbound, peerTls), clientTls);
        if (PortsBound is not null && _completed is null)
        {
            await PortsBound(bound.Clustering.AdvertiseClientUrls.Texts).ConfigureAwait(false);
        }

        if (!isInitialized)
        {
            tls.CheckNewMember();
        }

        StartupLogLine.Write(bound, isInitialized, log);
        OperationsOptions operations = ComponentOptionsFactory.ForBackgroundTasks(bound);
        DataDirectorySetup.Prepare(bound.DataDirectory, log);
        _audit = await AuditLogFactory.OpenAsync(bound, log).ConfigureAwait(false);
        SettingWarnings.Write(bound, log);
        if (bound.Member.MemoryMlock.Value)
        {
            MemoryLock.Apply(log);
        }

        EtcdOptions complete = await DiscoverAsync(bound, isInitialized, cancellation).ConfigureAwait(false);
        return new Prepared(complete, operations, tls, isInitialized);
    }

    /// <summary>Starts the member, and then its listeners.</summary>
    private async Task<EtcdServer> StartAsync(Prepared prepared, BoundSockets sockets, CancellationToken cancellation)
    {
        var guard = new PeerTlsDowngradeGuard(flags);
        (EtcdOptions options, OperationsOptions operations, TlsSettingsFactory tls, bool isInitialized) = prepared;
        PeerTransport transport = PeerTransportFactory.Create(tls.Peers, options, log);
        var supervisor = Supervisor.ForProcess(log);
        var listeners = new HttpListeners(sockets, supervisor, log);
        OwnIdsExpectedByPeers? calls = options.Join.IsUsed ? new OwnIdsExpectedByPeers(TimeProvider.System) : null;
        await using var peers = new PeerListener(transport,
            isNewCluster: !isInitialized && !options.Clustering.JoinsExisting, isInitialized ? null : calls);
        peers.Begin(listeners, options.PeerListenUrls, new TlsAcceptor(tls.Peers, TlsPort.Peer, checksAddress: true, log));

        var ports = new ClientPorts(new InterimListeners(options, listeners, sockets, tls.Clients, log), log, Waiting);
        MemberOptions settings = ComponentOptionsFactory.ForMember(options, isInitialized, log) with
        {
            IsEmbedded = _isEmbedded,
            HasExplicitPeerUrls = flags.Clustering.AdvertisePeerUrls.IsSet,
            IsOnThisHost = LocalAddresses.ContainsAnyAsync,
            LeaseTime = LeaseTime,
            HeapLimit = MemoryShare > 0 ? () => Math.Min(ProcessMemory.Heap, HeapPlan.HeapOf(MemoryShare)) : null,
            Supervisor = supervisor,
            ClientPorts = ports,
        };
        Joiner? joiner = calls is null ? null : CreateJoiner(prepared, settings, calls, transport, ports);
        Member member;
        try
        {
            member = await _runner.StartMemberAsync(settings, transport, joiner,
                stored => guard.Check(stored, options.PeerListenUrls), identified: null, cancellation)
                .ConfigureAwait(false);
        }
        catch (Exception error)
        {
            if (error is BootstrapException)
            {
                log.Error("bootstrap failed", ("error", error.Message));
            }

            await ports.CloseAsync().ConfigureAwait(false);
            throw;
        }

        var server = new EtcdServer(member, ports, options, log, _audit);

        // Clear both fields. The server now owns the audit log and will close it, and the data directory is no longer empty, so
        // it needs no watcher.
        (_audit, _empty) = (null, null);
        try
        {
            if (settings.FencesSiblings)
            {
                new SiblingDirectoryGuard(settings).Fence();
            }

            var lines = new MemberLogger(settings.Log);
            lines.TryStore("failed to record whether this member has a cluster secret", guard.Record);
            lines.TryStore("failed to store the address of this member",
                () => (_peerHost?.Chosen ?? _chosen)?.Write(settings.Record));
            member.Findings.Report("peer port", new PlainPeerPortGuard(flags, options.PeerListenUrls).FindConcerns(member.Id));
            member.Findings.Report("plain ports", PlainPortCheck.FindConcerns(options, member.Id));
            await server.ServeAsync(listeners, peers, tls, operations, transport, cancellation).ConfigureAwait(false);
            if (joiner is not null && _isEmbedded)
            {
                await server.WaitUnlessStoppedAsync(joiner.Settled, cancellation).ConfigureAwait(false);
            }

            return server;
        }
        catch
        {
            await server.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Returns the options with the listen and advertise URLs that the flags leave out. With a cluster secret, it also switches
    /// the URLs to https.
    /// </summary>
    private async Task<EtcdOptions> ChooseAddressesAsync(EtcdOptions options, CancellationToken cancellation)
    {
        if (options.Join.IsUsed && _completed is null)
        {
            var urls = new JoinDefaultUrlChooser(options, log) { Waiting = _empty is null ? null : Waiting };
            (options, _chosen) = await urls.ApplyAsync(cancellation).ConfigureAwait(false);
        }

        options = SelfIssuedTlsUrls.Apply(DefaultAdvertiseHost.Apply(options, log));
        if (_chosen is not null && _completed is null)
        {
            _peerHost = PeerHostChoice.Of(flags, options, _chosen, log);
        }

        if (_peerHost is null)
        {
            return options;
        }

        // Each attempt chooses anew, because data may have appeared, or the cluster may list this host in the other way.
        await _peerHost.ChooseAsync(hasData: _empty is null, cancellation).ConfigureAwait(false);
        return options.With((options.Clustering.AdvertisePeerUrls, _peerHost.Url));
    }

    /// <summary>
    /// Returns the options with the initial members that a first start finds through a discovery service or DNS.
    /// </summary>
    private async Task<EtcdOptions> DiscoverAsync(EtcdOptions options, bool isInitialized, CancellationToken cancellation)
    {
        if (!options.UsesDiscovery)
        {
            return options;
        }

        if (isInitialized)
        {
            log.Warn("discovery token is ignored since cluster already initialized; valid logs are found",
                ("wal-dir", options.WalDirectory));
            return options;
        }

        ClusteringFlags clustering = options.Clustering;
        string token = options.Discovery.Token.Value;
        if (token.Length > 0)
        {
            if (clustering.JoinsExisting)
            {
                throw new OptionsException("discovery URL should not be set when joining existing initial cluster");
            }

            await using var service = new DiscoveryClient(options.Name, clustering, log);
            string registered = await service.FindAsync(cancellation).ConfigureAwait(false);
            return options.With((clustering.InitialCluster, registered), (clustering.InitialClusterToken, token));
        }

        if (options.Discovery.Srv.Value.Length == 0)
        {
            return options;
        }

        string listed = await new DnsDiscovery(options.Name, clustering, log).FindAsync(cancellation).ConfigureAwait(false);
        return options.With((clustering.InitialCluster, listed));
    }

    private Joiner CreateJoiner(Prepared prepared, MemberOptions member, OwnIdsExpectedByPeers calls, PeerTransport transport,
        ClientPorts ports)
    {
        EtcdOptions options = prepared.Options;
        JoinSettings settings = ComponentOptionsFactory.ForJoin(options) with
        {
            EmptyDirectoryWatcher = _empty,
            PeerHost = _peerHost,
            Run = _runner.Drain,
            Ports = ports,
            NeedsPeerToCheckName = _chosen is { PeerNameIsLoopbackHere: true }
                && member.ClusterWideSettings["peer-client-cert-auth"] == "true"
                && !options.Security.PeerSkipClientSanVerification.Value,
            GetCertificateError = () =>
                CertificateHostName.GetError(prepared.Tls.Peers, options.Clustering.AdvertisePeerUrls.Value),
        };
        var network = new JoinNetwork(options.Join, options.UrlsToJoin, prepared.Tls.Join, calls);
        return new Joiner(settings, member, network, transport) { SpentId = _runner.SpentId };
    }

    /// <param name="Options">The flags, completed with the bound ports and the initial members.</param>
    /// <param name="IsInitialized">Whether the member restarts from an existing write-ahead log.</param>
    private sealed record Prepared(EtcdOptions Options, OperationsOptions Operations, TlsSettingsFactory Tls, bool IsInitialized);
}
