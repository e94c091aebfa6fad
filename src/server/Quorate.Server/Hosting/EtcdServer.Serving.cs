using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Hosting;
using Quorate.Http.Hosting;
using Quorate.Http.Listening;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport;
using Quorate.Replication.Background;
using Quorate.Replication.Running;
using Quorate.Server.Hosting.Certificates;
using Quorate.Server.Hosting.Network;
using Quorate.Server.Peers;
using Quorate.Storage.Files;

namespace Quorate.Server.Hosting;

/// <summary>Opens and closes the listeners of a server (spec 06 §9, §11).</summary>
public sealed partial class EtcdServer
{
    /// <summary>Opens the listeners: those for peers and metrics at once, those for clients when the member is ready.</summary>
    internal async Task ServeAsync(HttpListeners listeners, PeerListener peerSide, TlsSettingsFactory tls,
        OperationsOptions operations, PeerTransport transport, CancellationToken cancellation)
    {
        _member.Options.Metrics.Attach(_member);
        _member.LogSynced += _member.Options.Metrics.WalSync.Observe;
        _member.Options.Metrics.AttachFeatures(_options.Gates.All);
        listeners.RegisterMetrics(_member.Options.Metrics.Registry);
        listeners.Join(_member.Options.Heap);
        tls.Watch(_member);
        Task peers = ServePeersAsync(peerSide, transport);
        var clients = new ClientListeners(_member, _api, _services, _options, listeners, tls, _log);
        try
        {
            // Prepare the client listeners while the peer listeners start, because each of the two takes about as long as the
            // whole start up to here.
            await _clientPorts.AttachAsync(clients).ConfigureAwait(false);
            clients.Build();
        }
        finally
        {
            await peers.ConfigureAwait(false);
        }

        await ServeMetricsAsync(listeners, tls.Clients).ConfigureAwait(false);
        _log.Info("now serving peer/client/metrics",
            ("local-member-id", _member.Id.ToString("x")),
            _options.Clustering.AdvertisePeerUrls.LogField,
            _options.Member.ListenPeerUrls.LogField,
            _options.Clustering.AdvertiseClientUrls.LogField,
            _options.Member.ListenClientUrls.LogField,
            _options.Monitoring.ListenMetricsUrls.LogField);
        if (operations.InitialCorruptionCheck && _member.IsRestart)
        {
            await CheckInitiallyAsync(transport, cancellation).ConfigureAwait(false);
        }

        _backgroundTasks = new BackgroundTasks(_member, transport, operations);
        await WaitUnlessStoppedAsync(WaitUntilReadyOrOutOfSpaceAsync(), cancellation).ConfigureAwait(false);
        if (_options.Security.Secret.IsEnforced)
        {
            await WaitUnlessStoppedAsync(AuthBootstrap.EnableAsync(_member), cancellation).ConfigureAwait(false);
        }

        _api.MarkRevision();
        await _clientPorts.ServeAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Waits until the member is ready, begins to stop or, after a restart, has writes that wait for disk space
    /// (<c>Disk.Wait.Reason</c> is set). Becoming ready needs a write, so a member with a full disk would not become ready, but
    /// it can still serve the data that it has.
    /// </summary>
    private async Task WaitUntilReadyOrOutOfSpaceAsync()
    {
        while (!_member.IsReady && !_member.Ending.IsCancellationRequested
            && !(_member.IsRestart && _member.Options.Disk?.Wait.Reason is not null))
        {
            await _member.Ready.WaitAsync(DiskFullRetry.Interval).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task ServePeersAsync(PeerListener side, PeerTransport transport)
    {
        _peerSide.Add(await side.OpenAsync(new PeerEndpoints(_member, _member, transport)).ConfigureAwait(false));
        foreach (EtcdUrl url in _options.PeerListenUrls)
        {
            _log.Info("serving peer traffic", ("address", url.Address));
        }
    }

    private async Task ServeMetricsAsync(HttpListeners listeners, TlsFiles tls)
    {
        if (_options.Monitoring.ListenMetricsUrls.Value is { Count: > 0 } urls)
        {
            var gate = new TlsAcceptor(tls, TlsPort.Client, checksAddress: true, _log);
            _peerSide.Add(await listeners
                .StartAsync(urls, ListenerKind.Metrics, gate, application => application.Run(_api.HandleMetricsPortAsync))
                .ConfigureAwait(false));
            foreach (EtcdUrl url in urls)
            {
                _log.Info("serving metrics", ("address", url.Address));
            }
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
