using Google.Protobuf;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Protocol.Leases;
using Quorate.Raft;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Simulation.Network;

/// <summary>The peer protocol of one incarnation of a machine, without its sockets.</summary>
public sealed class SimulatedTransport(ClusterOfMachines cluster, Machine machine) : IPeerTransport
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(60);

    private readonly SimulatedNetwork _network = cluster.Network;
    private readonly Dictionary<ulong, int> _peers = [];
    private readonly Dictionary<ulong, long> _since = [];
    private IPeerHandler? _handler;

    public bool IsStopped { get; private set; }

    public void Start(IPeerHandler handler)
    {
        _handler = handler;
        _network.Attach(machine.Number, this);
        Connect();
    }

    /// <summary>A server connects to its peers again and again, and is told by them that it was removed.</summary>
    private void Connect()
    {
        if (IsStopped)
        {
            return;
        }

        if (machine.Id is { } own && _peers.Keys.Any(peer => Reach(peer)?._handler?.IsRemoved(own) == true))
        {
            ReportRemoved(own);
        }

        cluster.Scheduler.After(TimeSpan.FromSeconds(1), Connect);
    }

    public void Send(IReadOnlyList<Message> messages)
    {
        foreach (Message message in messages)
        {
            cluster.Invariants.Sent(message);
            if (!(message.Type == MessageType.TimeoutNow && _network.LosesHandovers) && !IsStopped
                && _peers.TryGetValue(message.To, out int to))
            {
                _network.Send(machine.Number, to, RaftWire.Encode(message), mayDouble: message.Type != MessageType.Prop);
                if (_network.Reach(machine.Number, to) is null)
                {
                    ulong unreachable = message.To;
                    machine.Post(() => _handler?.ReportUnreachable(unreachable));
                }
            }
        }
    }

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
        if (_network.IsHung(machine.Number) || _network.IsHung(to) || cluster.Machines[to] is { HasHungDisk: true })
        {
            // A sender gives a receiver up that does not get on.
            cluster.Scheduler.After(s_patience, () =>
                machine.Post(() => Unless(_handler, handler => handler.ReportSnapshot(message.To, failed: true))));
            return;
        }

        _network.Deliver(machine.Number, to, (int)content.Length, target =>
        {
            bool taken = target is not null && target.ReceiveSnapshot(encoded, content.ToArray());
            machine.Post(() => Unless(_handler, handler => handler.ReportSnapshot(message.To, failed: !taken)));
        });

        // One whose answer was lost is sent again, and comes when the member may have gone on.
        _network.DeliverAgain(machine.Number, to, target => target?.ReceiveSnapshot(encoded, content.ToArray()));
    }

    public void AddPeer(ulong id, IReadOnlyList<string> urls) => UpdatePeer(id, urls);

    public void AddRemote(ulong id, IReadOnlyList<string> urls) => UpdatePeer(id, urls);

    public void UpdatePeer(ulong id, IReadOnlyList<string> urls)
    {
        _peers[id] = Machine.NumberOf(urls[0]);
        _since[id] = machine.Clock.GetTimestamp();
    }

    public void RemovePeer(ulong id) => _peers.Remove(id);

    public DateTimeOffset? ActiveSince(ulong id) => Reach(id) is not null && _since.TryGetValue(id, out long since)
        ? machine.Clock.GetUtcNow() - machine.Clock.GetElapsedTime(since) : null;

    public Task<RemoteCluster?> GetClusterAsync(IReadOnlyList<string> peerUrls, TimeSpan timeout,
        CancellationToken cancellation) =>
        Task.FromResult(peerUrls.Select(url => _network.Reach(machine.Number, Machine.NumberOf(url))?.Member)
            .FirstOrDefault(member => member is not null) is { } other
            ? new RemoteCluster(other.ClusterId, other.Cluster.Sorted, other.AppliedIndex)
            : null);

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
            using BoltReadTransaction copy = await other.SnapshotAsync(cancellation);
            long length = 0;
            copy.CopyTo(part =>
            {
                target.Write(length, part);
                length += part.Length;
            });
            return true;
        }
        catch (EtcdException)
        {
            // It has just ended.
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
        IMember other = await ReachAsync(leader.Id, cancellation);
        try
        {
            return path == "/leases" ? await RenewAsync(other, body, cancellation) : await LookUpAsync(other, body, cancellation);
        }
        catch (NotPrimaryException error)
        {
            throw new IOException(error.Message, error);
        }
    }

    public async Task PromoteAsync(ClusterMember leader, ulong id, string? token, CancellationToken cancellation)
    {
        IMember other = await ReachAsync(leader.Id, cancellation);
        await other.PromoteMemberAsync(id, token, cancellation);
    }

    public Task<Mvcc.KeyHash?> GetHashAsync(ClusterMember member, long revision, CancellationToken cancellation)
    {
        try
        {
            return Task.FromResult<Mvcc.KeyHash?>(Reach(member.Id)?.Member?.Keyspace.HashKv(revision));
        }
        catch (EtcdException)
        {
            return Task.FromResult<Mvcc.KeyHash?>(null);
        }
    }

    public Task StopAsync()
    {
        Stop();
        return Task.CompletedTask;
    }

    internal IMember? Member => machine.Member;

    internal void Stop()
    {
        IsStopped = true;
        _network.Detach(machine.Number);
    }

    internal void Receive(int from, Message message)
    {
        // A server refuses what is for another member, and what comes from a removed one (spec 08 §3.3).
        if (!IsStopped && _handler is { } handler && machine.Member is { } member
            && (message.To == member.Id || IsPlanted(Bug.TakesMessagesOfOthers)))
        {
            if (handler.IsRemoved(message.From))
            {
                _network.Reach(machine.Number, from)?.ReportRemoved(message.From);
                return;
            }

            // Whoever calls tells where it is to be reached (X-PeerURLs, spec 04 §2).
            _peers.TryAdd(message.From, from);
            machine.Do(() => handler.Receive(message));
        }
    }

    private void ReportRemoved(ulong id)
    {
        if (machine.Member?.Id == id)
        {
            machine.Do(() => _handler?.ReportRemoved());
        }
    }

    private bool ReceiveSnapshot(byte[] encoded, byte[] database)
    {
        Message message = RaftWire.DecodeMessage(encoded);
        if (IsStopped || _handler is not { } handler || machine.Member?.Id != message.To || handler.IsRemoved(message.From))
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
                // The sender is told, and sends another one.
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

    private static async Task<byte[]?> RenewAsync(IMember leader, byte[] body, CancellationToken cancellation)
    {
        long id = LeaseKeepAliveRequest.Parser.ParseFrom(body).ID;
        return await leader.RenewLocalLeaseAsync(id, cancellation) is { } ttl
            ? new LeaseKeepAliveResponse { ID = id, TTL = ttl }.ToByteArray()
            : null;
    }

    private static async Task<byte[]?> LookUpAsync(IMember leader, byte[] body, CancellationToken cancellation)
    {
        LeaseTimeToLiveRequest request = LeaseInternalRequest.Parser.ParseFrom(body).LeaseTimeToLiveRequest;
        return new LeaseInternalResponse
        {
            LeaseTimeToLiveResponse = await leader.LocalLeaseTimeToLiveAsync(request.ID, request.Keys, cancellation),
        }.ToByteArray();
    }

    private SimulatedTransport? Reach(ulong id) =>
        !IsStopped && _peers.TryGetValue(id, out int to) ? _network.Reach(machine.Number, to) : null;

    private async Task<IMember> ReachAsync(ulong id, CancellationToken cancellation)
    {
        await machine.Clock.PauseAsync(TimeSpan.FromMilliseconds(1), cancellation);
        return Reach(id)?.Member ?? throw new IOException("the leader cannot be reached");
    }

    private static void Unless(IPeerHandler? handler, Action<IPeerHandler> action)
    {
        if (handler is not null)
        {
            action(handler);
        }
    }
}
