using System.Collections.Concurrent;
using System.Net;
using Quorate.Diagnostics.Supervision;
using Quorate.Mvcc;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Tls;
using Quorate.Protocol.Verdicts;
using Quorate.Raft.Messages;
using Quorate.Replication;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Running;

namespace Quorate.Server.Peers;

/// <summary>
/// Connects to other members in etcd's protocol: HTTP/1.1 with long-lived streams, single POST requests, and snapshots (spec 04
/// §2 to §6).
/// </summary>
internal sealed partial class PeerTransport : IPeerTransport
{
    private static readonly TimeSpan s_refusalInterval = TimeSpan.FromSeconds(30);

    private readonly ConcurrentDictionary<ulong, Peer> _peers = new();
    private readonly CancellationTokenSource _stopped = new();
    private readonly ConcurrentDictionary<ulong, long> _refusalsLogged = new();
    private readonly Lock _adding = new();
    private readonly PeerQueries _queries;
    private IPeerHandler? _handler;
    private PeerIdentity? _identity;

    /// <param name="handler">Opens the connections, with TLS and certificates where peers require them.</param>
    public PeerTransport(SocketsHttpHandler handler, TimeProvider time)
    {
        handler.AllowAutoRedirect = false;
        handler.AutomaticDecompression = DecompressionMethods.None;
        handler.ConnectCallback = Sockets.Before(handler.ConnectCallback);
        Client = new HttpClient(handler)
        {
            DefaultRequestVersion = HttpVersion.Version11,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Timeout = Timeout.InfiniteTimeSpan,
        };
        Connections = handler;
        Time = time;
        _queries = new PeerQueries(Client, Sockets);
    }

    /// <summary>The ids, version and URLs of this member; available after <see cref="Start"/>.</summary>
    public PeerIdentity Identity
    {
        get => _identity ?? throw new InvalidOperationException("the member's ids are not known yet");
        set => _identity = value;
    }

    /// <summary>How long a stream from a peer may be silent, and how long a posted message or a probe may take.</summary>
    public TimeSpan ReadTimeout { get; init; } = TimeSpan.FromSeconds(5);

    public bool IsStarted => _handler is not null;

    internal HttpClient Client { get; }

    /// <summary>The handler of <see cref="Client"/>, which knows how to connect to peers.</summary>
    internal SocketsHttpHandler Connections { get; }

    internal UnixSocketUrls Sockets { get; } = new();

    internal TimeProvider Time { get; }

    /// <summary>The member's metrics. Before <see cref="Start"/>, a separate object that nothing reads.</summary>
    internal MemberMetrics Metrics
    {
        get => field ??= new MemberMetrics();
        private set;
    }

    internal MemberLogger Log { get; private set; } = new(write: null);

    internal Supervisor Supervisor { get; private set; } = Supervisor.Default;

    internal IPeerHandler Handler => _handler ?? throw new InvalidOperationException("the transport is not started");

    public void Start(IPeerHandler handler)
    {
        _handler = handler;
        if (handler is Member member)
        {
            Metrics = member.Options.Metrics;
            Supervisor = member.Options.Supervisor;
            Staged = new SnapshotPreCopyReceiver(this, member.Options.Files, handler.SnapshotDirectory);
            Log = new MemberLogger(member.Options.Log) { LocalId = member.Id.ToString("x") };
            Identity = new PeerIdentity(member.Id, member.ClusterId, member.AdvertisedVersion, member.Options.PeerUrls);
        }
    }

    public void Send(IReadOnlyList<Message> messages)
    {
        foreach (Message message in messages)
        {
            if (_peers.TryGetValue(message.To, out Peer? peer) && !peer.TrySend(message))
            {
                Handler.ReportUnreachable(message.To);
            }
        }
    }

    public void AddPeer(ulong id, IReadOnlyList<string> urls) => Add(id, urls, isRemote: false);

    public void AddRemote(ulong id, IReadOnlyList<string> urls) => Add(id, urls, isRemote: true);

    public void UpdatePeer(ulong id, IReadOnlyList<string> urls)
    {
        if (_peers.TryGetValue(id, out Peer? peer))
        {
            peer.Urls = urls;
        }
    }

    public void RemovePeer(ulong id)
    {
        lock (_adding)
        {
            if (_peers.TryRemove(id, out Peer? peer))
            {
                Log.Info("removed remote peer", Log.Local, ("removed-remote-peer-id", id.ToString("x")));
                Supervisor.Observe("peer", peer.DisposeAsync().AsTask());
            }
        }
    }

    public DateTimeOffset? ActiveSince(ulong id) => _peers.TryGetValue(id, out Peer? peer) ? peer.ActiveSince : null;

    public Task<RemoteCluster?> GetClusterAsync(IReadOnlyList<string> peerUrls, TimeSpan timeout,
        CancellationToken cancellation) => _queries.GetClusterAsync(peerUrls, _identity?.Id, timeout, cancellation);

    public TimeSpan? SinceLastContact(ulong id) => Find(id)?.SinceLastContact;

    public bool HonoursProposalTerms(ulong id) => Find(id) is { HonoursProposalTerms: true };

    public IReadOnlyList<string>? UrlsOf(ulong id) => Find(id)?.Urls;

    public string? LastFailureOf(IReadOnlyList<string> peerUrls) => _queries.Failures.Describe(peerUrls);

    public DialFault FaultOf(IReadOnlyList<string> peerUrls) => _queries.Failures.FaultOf(peerUrls);

    public bool WasTlsRefused(IReadOnlyList<string> peerUrls) =>
        _queries.Failures.LastOf(peerUrls) is { } failure && TlsAlert.IsRefusal(failure)
        && FaultOf(peerUrls) != DialFault.WrongScheme;

    public Task<string?> ProbeAsync(IReadOnlyList<string> peerUrls, CancellationToken cancellation) =>
        _queries.ProbeAsync(peerUrls, cancellation);

    public Task<bool> IsListeningAsync(string peerUrl, CancellationToken cancellation) =>
        _queries.IsListeningAsync(peerUrl, cancellation);

    public Task AnnounceRemovalAsync(ClusterMember member, bool isWithdrawn) =>
        _queries.AnnounceRemovalAsync(member, Identity.ClusterId, _handler?.Lineage, isWithdrawn);

    public Task<PeerVersion?> GetVersionAsync(ClusterMember member, CancellationToken cancellation) =>
        _queries.GetVersionAsync(member, cancellation);

    public Task<bool?> GetDowngradeEnabledAsync(ClusterMember member, CancellationToken cancellation) =>
        _queries.GetDowngradeEnabledAsync(member, cancellation);

    public Task<byte[]?> PostLeaseAsync(ClusterMember leader, string path, byte[] body, CancellationToken cancellation) =>
        _queries.PostLeaseAsync(leader, path, body, cancellation);

    public Task PromoteAsync(ClusterMember leader, ulong id, ForwardedCaller? caller, CancellationToken cancellation) =>
        _queries.PromoteAsync(leader, id, caller, Identity.ClusterId, _handler?.Lineage, cancellation);

    public Task<KeyHash?> GetHashAsync(ClusterMember member, long revision, CancellationToken cancellation) =>
        _queries.GetHashAsync(member, Identity.ClusterId, _handler?.Lineage, revision, cancellation);

    public async Task<bool> CanReadAsync(ClusterMember member, CancellationToken cancellation) =>
        await GetDowngradeEnabledAsync(member, cancellation).ConfigureAwait(false) is not null;

    public async Task<long?> GetRevisionAsync(ClusterMember member, ulong clusterId, CancellationToken cancellation) =>
        (await _queries.GetHashAsync(member, clusterId, lineage: null, 0, cancellation).ConfigureAwait(false))?.Revision;

    public async Task StopAsync()
    {
        await _stopped.CancelAsync().ConfigureAwait(false);
        foreach (ulong id in _peers.Keys)
        {
            if (_peers.TryRemove(id, out Peer? peer))
            {
                await peer.DisposeAsync().ConfigureAwait(false);
            }
        }

        Staged?.Dispose();
        Client.Dispose();
    }

    internal Peer? Find(ulong id) => _peers.GetValueOrDefault(id);

    /// <summary>
    /// Whether a received message may be passed to Raft: it must be for this member, and not from a removed one (spec 04 §4.1).
    /// </summary>
    internal bool MayReceive(Message message) => message.To == Identity.Id && !Handler.IsRemoved(message.From);

    /// <summary>Creates a request with the headers that identify this member.</summary>
    internal HttpRequestMessage Request(HttpMethod method, string url)
    {
        var request = new HttpRequestMessage(method, url);
        request.Headers.TryAddWithoutValidation(PeerHeaders.ServerFrom, Identity.Id.ToString("x"));
        request.Headers.TryAddWithoutValidation(PeerHeaders.ServerVersion, Identity.Version);
        request.Headers.TryAddWithoutValidation(PeerHeaders.MinClusterVersion, PeerHeaders.LowestCluster);
        request.Headers.TryAddWithoutValidation(PeerHeaders.ClusterId, Identity.ClusterId.ToString("x"));
        request.Headers.TryAddWithoutValidation(PeerHeaders.PeerUrls, string.Join(',', Identity.PeerUrls));
        if (_handler?.Lineage is { } lineage)
        {
            request.Headers.TryAddWithoutValidation(PeerHeaders.Lineage, lineage.ToString());
        }

        return request;
    }

    /// <summary>
    /// Whether a peer must be refused because its lineage differs from this member's: it has the same cluster id, but another
    /// history. If so, this logs an error, at most every 30 seconds for each peer.
    /// </summary>
    internal bool RefusesLineage(ulong peer, string url, Lineage? lineage)
    {
        if (!Lineage.Differ(lineage, Handler.Lineage))
        {
            return false;
        }

        if (!_refusalsLogged.TryGetValue(peer, out long last) || Time.GetElapsedTime(last) >= s_refusalInterval)
        {
            _refusalsLogged[peer] = Time.GetTimestamp();
            Log.Error("refused a member with the same cluster ID but a different lineage", Log.Local,
                ("local-member-history", Handler.Lineage!.ToString()), ("remote-peer-id", peer.ToString("x")),
                ("remote-peer-url", url), ("remote-peer-history", lineage!.ToString()), ("remedy", Lineage.Advice));
        }

        return true;
    }

    /// <summary>Says why a request has failed. The message of an exception often only points to its inner one.</summary>
    internal static string Describe(Exception error)
    {
        if (error is OperationCanceledException or { InnerException: OperationCanceledException })
        {
            return "i/o timeout";
        }

        string cause = TlsAlert.Of(error) ?? LibraryErrorRewriter.OfHandshake(error) ?? error.GetBaseException().Message;
        return error.Message.Contains(cause, StringComparison.Ordinal) ? error.Message : cause;
    }

    /// <summary>
    /// Whether an exception means that a request to a peer has failed, rather than a bug. That includes
    /// <c>OutOfMemoryException</c>, which .NET throws if epoll refuses a socket.
    /// </summary>
    internal static bool IsFailure(Exception error) =>
        error is HttpRequestException or IOException or OperationCanceledException or UriFormatException
            or InvalidOperationException or ObjectDisposedException or NotSupportedException or OutOfMemoryException;

    private void Add(ulong id, IReadOnlyList<string> urls, bool isRemote)
    {
        // Two threads can get here for the same ID: one that handles a request from a sender that is not known yet, and the one
        // that applies a change of the members. The lock keeps the first from adding a peer that the second has just removed.
        lock (_adding)
        {
            if (id == Identity.Id || _stopped.IsCancellationRequested || (isRemote && Handler.IsRemoved(id)))
            {
                return;
            }

            if (_peers.TryGetValue(id, out Peer? known))
            {
                if (!known.IsRemote || isRemote)
                {
                    known.Urls = urls;
                    return;
                }

                RemovePeer(id);
            }

            _peers[id] = new Peer(this, id, urls, isRemote);
        }

        Log.Info("added remote peer", Log.Local, ("remote-peer-id", id.ToString("x")), ("remote-peer-urls", urls));
    }
}
