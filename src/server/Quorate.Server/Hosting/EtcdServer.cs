using Microsoft.AspNetCore.Builder;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Http.Callers;
using Quorate.Replication.Background;
using Quorate.Server.Api;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Services;
using Quorate.Server.Hosting.Diagnostics;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Settings;
using Quorate.Server.Peers;
using Quorate.Server.Recording;
using Quorate.Server.Replication;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Hosting;

/// <summary>
/// A member with its listeners. The program etcd runs one, and other programs can embed one. It serves clients after it has
/// published its name and URLs in the cluster.
/// </summary>
public sealed partial class EtcdServer : IAsyncDisposable
{
    private static readonly TimeSpan s_peerDrainTime = TimeSpan.FromSeconds(1);

    private readonly EtcdApi _api;
    private readonly ServiceContext _services;
    private readonly Tracing? _tracing;
    private readonly ClientPorts _clientPorts;
    private readonly List<WebApplication> _peerSide = [];
    private readonly EtcdLog _log;
    private readonly Member _member;
    private readonly EtcdOptions _options;
    private BackgroundTasks? _backgroundTasks;
    private int _isStopped;

    internal EtcdServer(Member member, ClientPorts clientPorts, EtcdOptions options, EtcdLog log, AuditLog? audit)
    {
        _member = member;
        _options = options;
        _log = log;
        _services = new ServiceContext(member, ComponentOptionsFactory.ForApi(options) with { Audit = audit });
        _api = new EtcdApi(_services, member.Options.Metrics);
        _clientPorts = clientPorts;
        Supervisor.RegisterMetrics(member.Options.Metrics.Registry);
        MemoryBudgetMetrics.Register(member.Options.Metrics.Registry, _services.Accounts.Budget);
        member.Options.Metrics.Registry
            .Gauges("quorate_build_info", "Quorate's version and commit, as labels, with the value 1.", "commit", "version")
            .With(QuorateBuildInfo.Current.CommitOrUnknown, QuorateBuildInfo.Current.Version).Set(1);
        member.Options.Metrics.Registry.Counter("quorate_audit_records_lost_total",
            "Records that could not be written to the audit log.", () => audit?.Lost ?? 0);
        _tracing = options.Tracing.Enable.Value ? new Tracing(options.Tracing, log) : null;
    }

    internal Member Member => _member;

    /// <summary>The URLs under which clients reach the member, including ports that the system has chosen.</summary>
    public IReadOnlyList<string> ClientUrls => _options.Clustering.AdvertiseClientUrls.Texts;

    /// <summary>The URLs under which other members reach this one, including ports that the system has chosen.</summary>
    public IReadOnlyList<string> PeerUrls => _options.Clustering.AdvertisePeerUrls.Texts;

    /// <summary>
    /// Completes with the reason when the member has stopped: because it was removed from the cluster, has failed, or was stopped
    /// by <see cref="StopAsync"/>.
    /// </summary>
    public Task<string> Stopped => _member.Stopped;

    // What Quorate.Testing needs to advance the time of leases. It is built without the inner projects.
    internal bool IsLeader => _member.IsLeader;

    internal bool ExpiresLeases => _member.Leases.IsPrimary;

    internal bool HasExpiredLease => _member.Leases.HasExpiredLease();

    internal ulong CommittedIndex => _member.CommittedIndex;

    internal ulong AppliedIndex => _member.AppliedIndex;

    internal Supervisor Supervisor => _member.Options.Supervisor;

    /// <summary>Cancelled when the member begins to shut down, so that background tasks end with it.</summary>
    internal CancellationToken Ending => _member.Ending;

    /// <summary>Whether <see cref="StopAsync"/> was called.</summary>
    internal bool IsStopping => Volatile.Read(ref _isStopped) != 0;

    internal EtcdApi Api => _api;

    /// <summary>The error that ended the member; null if it did not fail.</summary>
    internal Exception? Failure => _member.Failure;

    /// <summary>Whether the member stopped because it was removed from the cluster.</summary>
    public bool WasRemoved => _member.WasRemoved;

    /// <summary>
    /// Whether the member stopped because its database is damaged, and its cluster has other members. The next start then tries
    /// to copy the database of one of them.
    /// </summary>
    internal bool MayHeal => _member.MayHeal;

    /// <summary>
    /// Starts a member inside another program, and returns when it serves clients and, if it joins a cluster as a future voter,
    /// has been promoted.
    /// </summary>
    /// <exception cref="ArgumentException">A flag has an unknown name or an invalid value.</exception>
    /// <exception cref="OptionsException">The settings contradict each other.</exception>
    /// <exception cref="StartException">A certificate, a directory or another part of the host cannot be used.</exception>
    /// <exception cref="BootstrapException">The data directory or the cluster does not allow the start.</exception>
    /// <exception cref="IOException">A port or a file cannot be opened, or the member has stopped during its start.</exception>
    public static Task<EtcdServer> StartAsync(EtcdServerOptions options, CancellationToken cancellation = default) =>
        StartAsync(options, portsBound: null, cancellation);

    /// <param name="portsBound">
    /// Called with the advertised client URLs as soon as their ports are bound. The start continues only when the task that it
    /// returns has completed. Null if no such call is wanted.
    /// </param>
    internal static Task<EtcdServer> StartAsync(EtcdServerOptions options, Func<IReadOnlyList<string>, Task>? portsBound,
        CancellationToken cancellation)
    {
        var start = new EtcdServerStarter(options.ToFlags(), options.OpenLog())
        {
            LeaseTime = options.LeaseTime,
            MemoryShare = options.MemoryBytes ?? 0,
            PortsBound = portsBound,
        };
        return start.RunAsync(cancellation);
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

        (string, object?)[] fields =
        [
            ("name", _options.Name), ("data-dir", _options.DataDirectory),
            ("advertise-peer-urls", PeerUrls), ("advertise-client-urls", ClientUrls),
        ];
        if (!WasRemoved)
        {
            _log.Info("closing etcd server", fields);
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
            await _api.NotifyBeforeStopAsync().ConfigureAwait(false);
        }

        await _clientPorts.CloseAsync().ConfigureAwait(false);
        _tracing?.Dispose();
        await _member.StopAsync().ConfigureAwait(false);
        await ClosePeerSideAsync().ConfigureAwait(false);
        await (_services.Options.Audit?.DisposeAsync() ?? default).ConfigureAwait(false);
        if (!WasRemoved)
        {
            _log.Info("closed etcd server", fields);
        }
    }

    public ValueTask DisposeAsync() => new(StopAsync());

    /// <summary>
    /// Waits for one step of the start. If the member stops meanwhile, this throws an exception with the reason why it stopped.
    /// </summary>
    internal async Task WaitUnlessStoppedAsync(Task part, CancellationToken cancellation)
    {
        await Task.WhenAny(part, _member.Stopped).WaitAsync(cancellation).ConfigureAwait(false);
        if (_member.Ending.IsCancellationRequested)
        {
            string reason = await _member.Stopped.ConfigureAwait(false);
            throw Failure as BootstrapException ?? (Exception)new IOException(reason, Failure);
        }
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
