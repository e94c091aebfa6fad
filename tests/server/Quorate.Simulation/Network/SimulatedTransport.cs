using Google.Protobuf;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Protocol.Leases;
using Quorate.Raft.Messages;
using Quorate.Replication;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Requests;
using Quorate.Replication.Running;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Simulation.Network;

/// <summary>Simulates the peer protocol without sockets. A machine gets a new instance each time its process starts.</summary>
internal sealed class SimulatedTransport(ClusterOfMachines cluster, Machine machine) : IPeerTransport
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan s_readLimit = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan s_noticeLimit = TimeSpan.FromSeconds(1.5);

    private readonly SimulatedNetwork _network = cluster.Network;
    private readonly Dictionary<ulong, int> _peers = [];
    private readonly Dictionary<ulong, long> _since = [];
    private readonly Dictionary<ulong, long> _lastContact = [];
    private IPeerHandler? _handler;
    private int _hashRequests;

    public bool IsStopped { get; private set; }

    public IEnumerable<string> Transfers => [];

    public void Start(IPeerHandler handler)
    {
        _handler = handler;
        _network.Attach(machine.Number, this);
        Connect();
    }

    /// <summary>
    /// Connects to all peers once a second, as a real server does. The connection tells a peer the address of this member, in
    /// case the peer does not know it yet. A peer rejects the connection if it knows that this member was removed.
    /// </summary>
    private void Connect()
    {
        if (IsStopped)
        {
            return;
        }

        ulong own = Member!.Id;
        foreach ((ulong id, int to) in _peers.ToArray())
        {
            if (machine.UsesJoin)
            {
                TrackContact(id, to);
            }

            SimulatedTransport? peer = _network.Reach(machine.Number, to);
            if (peer?._handler?.IsRemoved(own) ?? _network.HasStranger(to))
            {
                ReportRemoved(own, reporter: id);
            }
            else
            {
                peer?.NoticeCaller(own, machine.Url);
            }
        }

        cluster.Scheduler.After(TimeSpan.FromSeconds(1), Connect);
    }

    /// <summary>
    /// Records when a peer was last reachable or unreachable, so that dead members can be detected. If the peer is still joining,
    /// it also learns its own member id from this contact.
    /// </summary>
    private void TrackContact(ulong id, int to)
    {
        (Reach(id) is null ? _since : _lastContact)[id] = machine.Clock.GetTimestamp();
        if (!_network.IsCut(machine.Number, to) && !_network.IsCut(to, machine.Number))
        {
            cluster.Machines[to].NoticeCall(id);
        }
    }

    public void Send(IReadOnlyList<Message> messages)
    {
        foreach (Message message in messages)
        {
            if (machine is { IsWiped: false, MayBeMisplaced: false })
            {
                cluster.Invariants.Sent(message);
            }
            else if (machine is { IsWiped: true, IsUnawareOfRollback: false })
            {
                Invariants.SentWithoutData(message);
            }

            if (!(message.Type == MessageType.TimeoutNow && _network.LosesHandovers) && !IsStopped
                && !(message.Entries.Count > 0 && _network.LosesEntriesOf == machine.Number)
                && _peers.TryGetValue(message.To, out int to))
            {
                _network.Send(machine.Number, to, RaftWire.Encode(message), Lineage,
                    mayDouble: message.Type != MessageType.Prop);
                if (_network.Reach(machine.Number, to) is null)
                {
                    ulong unreachable = message.To;
                    machine.Post(() => _handler?.ReportUnreachable(unreachable));
                }
            }
        }
    }

    /// <summary>The simulated databases are too small to be copied in advance.</summary>
    public bool PrepareSnapshot(ulong member) => true;

    public long CopiedBytes(ulong member) => 0;

    public void SendSnapshot(Message message, BoltReadTransaction database)
    {
        using var content = new MemoryStream();
        using (database)
        {
            database.CopyTo(bytes => content.Write(bytes));
        }

        if (IsStopped || !_peers.TryGetValue(message.To, out int to))
        {
            machine.Post(() => _handler?.ReportSnapshot(message.To, failed: true));
            return;
        }

        byte[] encoded = RaftWire.Encode(message);
        Lineage? lineage = Lineage;
        TimeSpan deadline = cluster.Scheduler.Now + s_timeout;
        if (IsHung())
        {
            FailAfterHang();
            return;
        }

        _network.Deliver(machine.Number, to, (int)content.Length, target =>
        {
            bool taken = target is not null && target.ReceiveSnapshot(encoded, content.ToArray(), lineage);
            machine.Post(() => IfStarted(_handler, handler => handler.ReportSnapshot(message.To, failed: !taken)));
        });

        // A snapshot whose response was lost is sent again, and may arrive after the receiver has applied later entries.
        _network.DeliverAgain(machine.Number, to, target => target?.ReceiveSnapshot(encoded, content.ToArray(), lineage));

        bool IsHung() => _network.IsHung(machine.Number) || _network.IsHung(to) || cluster.Machines[to] is { HasHungDisk: true };

        // The sender times out if the receiver makes no progress. A receiver that wakes up earlier resets the connection.
        void FailAfterHang() => cluster.Scheduler.After(TimeSpan.FromMilliseconds(200), () =>
        {
            if (IsHung() && cluster.Scheduler.Now < deadline)
            {
                FailAfterHang();
                return;
            }

            machine.Post(() => IfStarted(_handler, handler => handler.ReportSnapshot(message.To, failed: true)));
        });
    }

    public void AddPeer(ulong id, IReadOnlyList<string> urls) => UpdatePeer(id, urls);

    public void AddRemote(ulong id, IReadOnlyList<string> urls) => UpdatePeer(id, urls);

    public void UpdatePeer(ulong id, IReadOnlyList<string> urls)
    {
        _peers[id] = Machine.NumberOf(urls[0]);
        _since[id] = machine.Clock.GetTimestamp();
        if (machine.UsesJoin)
        {
            TrackContact(id, _peers[id]);
        }
    }

    public void RemovePeer(ulong id) => _peers.Remove(id);

    public DateTimeOffset? ActiveSince(ulong id) => Reach(id) is not null && _since.TryGetValue(id, out long since)
        ? machine.Clock.GetUtcNow() - machine.Clock.GetElapsedTime(since) : null;

    public Task<RemoteCluster?> GetClusterAsync(IReadOnlyList<string> peerUrls, TimeSpan timeout,
        CancellationToken cancellation) =>
        Task.FromResult(peerUrls.Select(url => _network.Reach(machine.Number, NumberOf(url)))
            .Select(peer => peer is { IsPaused: false } ? peer.Describe(Member?.Id) : null)
            .OfType<RemoteCluster>().Select(answer => machine.AnswersLikeGo ? answer with { Lineage = null } : answer)
            .FirstOrDefault());

    /// <summary>Also accepts the peer URL that this machine derives from the client URL of another one.</summary>
    private int NumberOf(string url) => url.StartsWith("http://127.", StringComparison.Ordinal)
        ? machine.Number + new Uri(url).Port - new Uri(machine.Url).Port : Machine.NumberOf(url);

    public TimeSpan? SinceLastContact(ulong id) =>
        _lastContact.TryGetValue(id, out long last) ? machine.Clock.GetElapsedTime(last) : null;

    /// <summary>
    /// Returns false for every fourth machine, to imitate Go etcd. Quorate sets the Raft term in a proposal that it forwards to
    /// the leader, but must omit the term if the leader is Go etcd.
    /// </summary>
    public bool HonoursProposalTerms(ulong id) => _peers.TryGetValue(id, out int to) && !Machine.LeadsLikeGo(to);

    internal void ReportStopped(int peer)
    {
        foreach (ulong id in _peers.Where(pair => pair.Value == peer).Select(pair => pair.Key))
        {
            machine.Post(() => _handler?.ReportStopped(id));
        }
    }

    public IReadOnlyList<string>? UrlsOf(ulong id) => _peers.TryGetValue(id, out int to) ? [Machine.UrlOf(to)] : null;

    public string? LastFailureOf(IReadOnlyList<string> peerUrls) => FailureOf(peerUrls);

    public Task<string?> ProbeAsync(IReadOnlyList<string> peerUrls, CancellationToken cancellation) =>
        Task.FromResult(FailureOf(peerUrls));

    public bool WasTlsRefused(IReadOnlyList<string> peerUrls) => false;

    /// <summary>The notice delays the removal, so other changes and faults can come between its check and its proposal.</summary>
    public async Task AnnounceRemovalAsync(ClusterMember member, bool isWithdrawn)
    {
        IPeerHandler? peer = Reach(member.Id) is { IsPaused: false } reached ? reached._handler : null;
        await (peer?.ReceiveRemovalNoticeAsync(isWithdrawn) ?? Task.CompletedTask);
        await machine.Clock.PauseAsync(peer is null ? s_noticeLimit : s_noticeLimit / 30, CancellationToken.None);
    }

    public Task<long?> GetRevisionAsync(ClusterMember member, ulong clusterId, CancellationToken cancellation) =>
        Task.FromResult(_network.Reach(machine.Number, NumberOf(member.PeerUrls[0])) is { IsPaused: false, Member: { } other }
            && other.ClusterId == clusterId ? other.Keyspace.Revision : (long?)null);

    public async Task<bool> CanReadAsync(ClusterMember member, CancellationToken cancellation)
    {
        try
        {
            Member other = await ReachAsync(member.Id, cancellation);
            await other.ReadBarrierAsync(cancellation).AsTask().WaitAsync(s_readLimit, machine.Clock, cancellation);
            return true;
        }
        catch (Exception error) when (error is IOException or EtcdException or TimeoutException)
        {
            return false;
        }
    }

    public async Task<bool> RequestDatabaseAsync(string peerUrl, ulong clusterId, ulong memberId, IFile target,
        CancellationToken cancellation)
    {
        if (_network.Reach(machine.Number, Machine.NumberOf(peerUrl))?.Member is not { } other || other.ClusterId != clusterId
            || !other.Cluster.Members.ContainsKey(memberId))
        {
            return false;
        }

        try
        {
            using var limit = new CancellationTokenSource(s_timeout, cluster.Clock);
            using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, limit.Token);
            using BoltReadTransaction copy = await other.SnapshotAsync(either.Token);
            long length = 0;
            copy.CopyTo(part =>
            {
                target.Write(length, part);
                length += part.Length;
            });
            return true;
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            // The member that was asked for its database has just stopped, hangs, or has lost power.
            return false;
        }
    }

    public Task<bool?> GetDowngradeEnabledAsync(ClusterMember member, CancellationToken cancellation) =>
        Task.FromResult<bool?>(_network.Reach(machine.Number, Machine.NumberOf(member.PeerUrls[0]))?.Member is { } other
            ? other.Cluster.DowngradeTarget is not null : null);

    public Task<PeerVersion?> GetVersionAsync(ClusterMember member, CancellationToken cancellation) =>
        Task.FromResult(_network.Reach(machine.Number, Machine.NumberOf(member.PeerUrls[0]))?.Member is { } other
            ? new PeerVersion(other.AdvertisedVersion, other.Cluster.Version is { } version ? $"{version.Major}.{version.Minor}.0"
            : "not_decided")
            : null);

    public async Task<byte[]?> PostLeaseAsync(ClusterMember leader, string path, byte[] body, CancellationToken cancellation)
    {
        Member other = await ReachAsync(leader.Id, cancellation);
        try
        {
            // A leader that crashes meanwhile never responds, not even to the cancellation.
            return path switch
            {
                RenewalBatch.Path => RenewalBatch.Encode(
                    await other.RenewLocalLeasesAsync(RenewalBatch.Decode(body)!, cancellation).WaitAsync(cancellation)),
                LeaseRequests.RenewPath => await RenewAsync(other, body, cancellation).WaitAsync(cancellation),
                _ => await LookUpAsync(other, body, cancellation).WaitAsync(cancellation),
            };
        }
        catch (NotPrimaryException error)
        {
            throw new IOException(error.Message, error);
        }
    }

    public async Task PromoteAsync(ClusterMember leader, ulong id, ForwardedCaller? caller, CancellationToken cancellation)
    {
        try
        {
            Member other = await ReachAsync(leader.Id, cancellation);
            await other.PromoteMemberAsync(id, caller, cancellation);
        }
        catch (IOException) when (machine.UsesJoin)
        {
            // Throw the same error as the real transport, so that the member retries.
            throw EtcdErrors.TimedOut;
        }
    }

    public async Task<Mvcc.KeyHash?> GetHashAsync(ClusterMember member, long revision, CancellationToken cancellation)
    {
        // Delay the hash request and its response by varying amounts. Meanwhile both members may write, compact or restart.
        await machine.Clock.PauseAsync(TimeSpan.FromMilliseconds(1 << (_hashRequests++ % 7)), cancellation);
        try
        {
            Mvcc.KeyHash? hash = Reach(member.Id)?.Member?.Keyspace.HashKv(revision);
            await machine.Clock.PauseAsync(TimeSpan.FromMilliseconds(1 << (_hashRequests % 5)), cancellation);
            return hash;
        }
        catch (Exception error) when (error is EtcdException or Storage.StorageException)
        {
            return null;
        }
    }

    public Task StopAsync()
    {
        Stop();
        return Task.CompletedTask;
    }

    internal Member? Member => machine.Member;

    private bool IsPaused => machine.IsPaused;

    /// <summary>Go etcd neither sends nor reads a lineage.</summary>
    private Lineage? Lineage => machine.AnswersLikeGo ? null : _handler?.Lineage;

    internal void Stop()
    {
        IsStopped = true;
        _network.Detach(machine.Number);
    }

    internal void Receive(int from, Message message, Lineage? lineage)
    {
        // A server rejects messages that are addressed to another member or that come from a removed one (spec 08 §3.3).
        if (!IsStopped && _handler is { } handler && machine.Member is { } member && message.To == member.Id)
        {
            if (handler.IsRemoved(message.From))
            {
                _network.Reach(machine.Number, from)?.ReportRemoved(message.From, reporter: message.To);
                return;
            }

            if (Lineage.Differ(lineage, Lineage))
            {
                return;
            }

            // A real request includes the sender's URLs (X-PeerURLs, spec 04 §2), so the receiver can respond.
            _peers.TryAdd(message.From, from);
            machine.Do(() => handler.Receive(message));
        }
    }

    /// <summary>Returns the response to a request for the member list.</summary>
    /// <param name="asker">The id of the requesting member; null for a machine that has no id yet.</param>
    private RemoteCluster? Describe(ulong? asker)
    {
        if (Member is not Member own)
        {
            return null;
        }

        if (machine.AnswersLikeGo)
        {
            return new RemoteCluster(own.ClusterId, own.Cluster.Sorted);
        }

        MemberIdStatus? standing = asker is { } id ? own.FindStanding(own.Loop.Node.LogEntries, id) : null;
        return asker is not null && standing is null ? null : ClusterDescription.Of(own, Lineage, standing);
    }

    /// <summary>A process responds at its peer URL even before it has a member.</summary>
    private string? FailureOf(IReadOnlyList<string> peerUrls) => peerUrls.Select(NumberOf).Any(to =>
        cluster.Machines.ElementAtOrDefault(to) is { IsUp: true, IsPaused: false }
        && !_network.IsCut(machine.Number, to) && !_network.IsCut(to, machine.Number)) ? null : "no response";

    private void NoticeCaller(ulong id, string url)
    {
        if (_handler is { } handler && !handler.IsMember(id))
        {
            machine.Post(() => handler.ReportStranger(id, [url]));
        }
    }

    private void ReportRemoved(ulong id, ulong reporter)
    {
        if (machine.Member?.Id == id)
        {
            machine.Do(() => _handler?.ReportRemoved(reporter));
        }
    }

    private bool ReceiveSnapshot(byte[] encoded, byte[] database, Lineage? lineage)
    {
        Message message = RaftWire.DecodeMessage(encoded);
        if (IsStopped || _handler is not { } handler || machine.Member?.Id != message.To || handler.IsRemoved(message.From)
            || Lineage.Differ(lineage, Lineage))
        {
            return false;
        }

        bool taken = false;
        machine.Do(() =>
        {
            try
            {
                Store(message, handler, database);
                taken = true;
            }
            catch (SimulatedFaultException)
            {
                // A disk error prevented storing the snapshot. The sender gets a failure report and sends another one.
            }
        });
        return taken;
    }

    private void Store(Message message, IPeerHandler handler, byte[] database)
    {
        using (var incoming = new IncomingDatabase(machine.Files, handler.SnapshotDirectory, $"tmp{machine.Number}"))
        {
            incoming.File.SetLength(0);
            incoming.File.Write(0, database);
            incoming.Complete(message.Snapshot!.Metadata.Index);
        }

        handler.Receive(message);
    }

    private static async Task<byte[]?> RenewAsync(Member leader, byte[] body, CancellationToken cancellation)
    {
        long id = LeaseKeepAliveRequest.Parser.ParseFrom(body).ID;
        return await leader.RenewLocalLeaseAsync(id, cancellation) is { } ttl
            ? new LeaseKeepAliveResponse { ID = id, TTL = ttl }.ToByteArray()
            : null;
    }

    private static async Task<byte[]?> LookUpAsync(Member leader, byte[] body, CancellationToken cancellation)
    {
        LeaseTimeToLiveRequest request = LeaseInternalRequest.Parser.ParseFrom(body).LeaseTimeToLiveRequest;
        return new LeaseInternalResponse
        {
            LeaseTimeToLiveResponse = await leader.LocalLeaseTimeToLiveAsync(request.ID, request.Keys, cancellation),
        }.ToByteArray();
    }

    private SimulatedTransport? Reach(ulong id) =>
        !IsStopped && _peers.TryGetValue(id, out int to) && _network.Reach(machine.Number, to) is { } peer
        && !Lineage.Differ(peer.Lineage, Lineage) && (!machine.UsesJoin || peer.Member?.Id == id)
            ? peer
            : null;

    private async Task<Member> ReachAsync(ulong id, CancellationToken cancellation)
    {
        await machine.Clock.PauseAsync(TimeSpan.FromMilliseconds(1), cancellation);
        return Reach(id)?.Member ?? throw new IOException("the leader cannot be reached");
    }

    private static void IfStarted(IPeerHandler? handler, Action<IPeerHandler> action)
    {
        if (handler is not null)
        {
            action(handler);
        }
    }
}
