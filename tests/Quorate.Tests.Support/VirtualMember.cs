using Quorate.Raft.Messages;
using Quorate.Replication;
using Quorate.Replication.Health;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Requests;
using Quorate.Replication.Running;
using Quorate.Replication.Start;
using Quorate.Simulation.Disks;
using Quorate.Storage.Bolt;
using Quorate.Storage.Wal;

namespace Quorate.Tests.Support;

/// <summary>A machine of a <see cref="VirtualCluster"/>. It has a disk and a network connection, and may run a member.</summary>
internal sealed class VirtualMember(VirtualCluster cluster, string name, int number) : IPeerTransport
{
    private readonly Dictionary<ulong, DateTimeOffset> _peers = [];
    private DateTimeOffset _connectedSince;
    private bool _isConnected = true;

    public string Name => name;

    public string PeerUrl { get; set; } = $"http://10.0.0.{number}:2380";

    /// <summary>Another address at which it responds to questions.</summary>
    public string? FurtherPeerUrl { get; set; }

    public string ClientUrl => $"http://10.0.0.{number}:2379";

    public SimulatedDisk Disk { get; set; } = new(number);

    /// <summary>Queries for the cluster with a shorter timeout get no response.</summary>
    public TimeSpan QueryTime { get; set; }

    /// <summary>The time that this machine's link adds to a query for the cluster, from it or to it.</summary>
    public TimeSpan LinkDelay { get; set; }

    public Member? Member { get; private set; }

    public Member Running => Member ?? throw new InvalidOperationException($"{name} does not run");

    /// <summary>Whether its peer port responds. A machine that has neither stopped nor crashed may be waiting to join.</summary>
    public bool Listens { get => field || Member is not null; set; } = true;

    public bool IsConnected
    {
        get => _isConnected;
        set
        {
            _isConnected = value;
            _connectedSince = cluster.Time.GetUtcNow();
        }
    }

    /// <summary>
    /// Given the name of one of the member's loops ("applier", "log-writer", "committer"), returns false to pause that loop,
    /// which simulates a slow disk. If the predicate is null, all loops run.
    /// </summary>
    public Predicate<string>? MayRun { get; set; }

    /// <summary>Called when a snapshot has arrived, before the member handles it.</summary>
    public Action<SnapshotMetadata>? SnapshotReceived { get; set; }

    /// <summary>Transforms each Raft snapshot that this member receives.</summary>
    public Func<Snapshot, Snapshot> AdjustSnapshot { get; set; } = snapshot => snapshot;

    /// <summary>The peers that this member alone sees as disconnected.</summary>
    public VirtualMember[] Unreachable { get; set; } = [];

    /// <summary>How many bytes of a database this member claims to have copied to any peer ahead of a snapshot.</summary>
    public long CopiedBytes { get; set; }

    public IEnumerable<string> Transfers => [];

    public List<string> Lines { get; } = [];

    public List<Message> Sent { get; } = [];

    public Version CompatVersion { get; set; } = new(3, 7);

    /// <summary>Overrides the version that this member reports to its peers, to imitate an etcd release.</summary>
    public string? ReportedVersion { get; set; }

    /// <summary>If set, transforms each entry of the member list that this member reports to its peers.</summary>
    public Func<ClusterMember, ClusterMember>? ReportedMember { get; set; }

    /// <summary>
    /// Whether this member pretends to be Go etcd. Such a member does not compare its data with that of its peers.
    /// </summary>
    public bool ImitatesGo { get; set; }

    /// <summary>Whether the member ignores requests for its member list, although it is connected.</summary>
    public bool IgnoresQuestions { get; set; }

    /// <summary>If set, transforms each HashKV result that this member reports to its peers.</summary>
    public Func<Mvcc.KeyHash, Mvcc.KeyHash?>? ReportedHash { get; set; }

    /// <summary>How long this member's responses to its peers' requests for hashes and promotions take.</summary>
    public TimeSpan ResponseTime { get; set; }

    /// <summary>If set, this member's response to every promotion that a peer forwards.</summary>
    public EtcdException? PromotionRefusal { get; set; }

    public Func<MemberOptions, MemberOptions> Adjust { get; set; } = options => options;

    public MemberOptions Options(bool joins) => Adjust(new MemberOptions
    {
        Name = name,
        DataDirectory = "/data",
        PeerUrls = [PeerUrl],
        ClientUrls = [ClientUrl],
        InitialCluster = cluster.InitialCluster,
        InitialClusterToken = "virtual",
        JoinsExisting = joins,
        CompatVersion = CompatVersion,
        DivergenceMode = ImitatesGo ? DivergenceMode.Off : DivergenceMode.Stop,
        InitialMapSize = 16 * 1024 * 1024,
        Files = Disk.Mount(),
        Time = cluster.Time,
        Random = new Random(number),
        HasThreads = false,
        Log = (level, message, fields) =>
            Lines.Add($"{level.ToString().ToLowerInvariant()} {message} "
                + string.Join(' ', fields.Select(field => $"{field.Key}={field.Value}"))),
    });

    public void Start(bool joins = false)
    {
        _peers.Clear();
        Task<Member> start = new MemberStart(Options(joins), this).RunAsync(CancellationToken.None);
        Member = cluster.Wait(start);
    }

    /// <summary>
    /// Makes this machine the host of a member that the caller has created. Call this before that member sends any message.
    /// </summary>
    public void Attach(Member member)
    {
        _peers.Clear();
        Member = member;
    }

    public void Stop()
    {
        cluster.Wait(Running.StopAsync());
        (Member, Listens) = (null, false);
    }

    /// <summary>Drops the reference to a member that has stopped by itself or failed to start.</summary>
    public void Forget() => Member = null;

    /// <summary>Simulates a power failure. Data that was not synced may be lost.</summary>
    public void Crash(CrashLoss loss = CrashLoss.All)
    {
        Running.Crash();
        (Member, Listens) = (null, false);
        Disk.Crash(loss);
    }

    /// <summary>Crashes the member and replaces its disk by an empty one.</summary>
    public void Wipe()
    {
        Crash();
        Disk = new SimulatedDisk(number);
        Sent.Clear();
    }

    public void Start(IPeerHandler handler)
    {
    }

    public void Send(IReadOnlyList<Message> messages)
    {
        foreach (Message message in messages)
        {
            // Encode and decode the message, so that sender and receiver share no objects.
            Sent.Add(message);
            cluster.Carry(this, RaftWire.DecodeMessage(RaftWire.Encode(message)));
        }
    }

    public bool PrepareSnapshot(ulong member) => true;

    public void SendSnapshot(Message message, BoltReadTransaction database)
    {
        var content = new List<byte>();
        database.CopyTo(part => content.AddRange(part));
        database.Dispose();
        cluster.CarrySnapshot(this, message, [.. content]);
    }

    public void AddPeer(ulong id, IReadOnlyList<string> urls) => _peers.TryAdd(id, cluster.Time.GetUtcNow());

    public void AddRemote(ulong id, IReadOnlyList<string> urls) => AddPeer(id, urls);

    public void UpdatePeer(ulong id, IReadOnlyList<string> urls)
    {
    }

    public void RemovePeer(ulong id) => _peers.Remove(id);

    public DateTimeOffset? ActiveSince(ulong id) =>
        _peers.TryGetValue(id, out DateTimeOffset since) && cluster.Find(id) is { IsConnected: true } peer && IsConnected
            && !Unreachable.Contains(peer)
            ? new[] { since, _connectedSince, peer._connectedSince }.Max()
            : null;

    public IReadOnlyList<string>? UrlsOf(ulong id) => Knows(id) && cluster.Find(id) is { } peer ? [peer.PeerUrl] : null;

    long IPeerTransport.CopiedBytes(ulong member) => CopiedBytes;

    public bool HonoursProposalTerms(ulong id) => cluster.Find(id) is not { ImitatesGo: true };

    public Task<string?> ProbeAsync(IReadOnlyList<string> peerUrls, CancellationToken cancellation) =>
        Task.FromResult(cluster.Machines.Exists(machine => peerUrls.Contains(machine.PeerUrl) && machine.Listens) ? null
            : "connection refused");

    public bool Knows(ulong id) => _peers.ContainsKey(id);

    public async Task<RemoteCluster?> GetClusterAsync(IReadOnlyList<string> peerUrls, TimeSpan timeout,
        CancellationToken cancellation)
    {
        TimeSpan delay = LinkDelay + (cluster.Machines.Find(each => peerUrls.Contains(each.PeerUrl))?.LinkDelay ?? default);
        await cluster.Time.PauseAsync(delay, cancellation).ConfigureAwait(false);
        return cluster.Machines.Find(machine => machine.Member is not null && machine.IsConnected
            && !machine.IgnoresQuestions && machine.QueryTime <= timeout
            && peerUrls.Any(url => url == machine.PeerUrl || url == machine.FurtherPeerUrl))?.DescribeCluster(Member?.Id);
    }

    private RemoteCluster DescribeCluster(ulong? asker)
    {
        RemoteCluster own = ClusterDescription.Of(Running, Running.Lineage,
            asker is { } id ? Running.FindStanding(Running.Loop.Node.LogEntries, id) : null);
        ClusterMember[] members = [.. own.Members.Select(ReportedMember ?? (member => member))];
        return ImitatesGo ? new(own.ClusterId, members) : own with { Members = members };
    }

    public TimeSpan? SinceLastContact(ulong id) => ActiveSince(id) is null ? null : TimeSpan.Zero;

    public string? LastFailureOf(IReadOnlyList<string> peerUrls) => null;

    /// <summary>Whether this member reports a refused TLS handshake as the cause of its failed requests.</summary>
    public bool FailsInTls { get; set; }

    public bool WasTlsRefused(IReadOnlyList<string> peerUrls) => FailsInTls;

    public Task AnnounceRemovalAsync(ClusterMember member, bool isWithdrawn) =>
        IsConnected && cluster.Find(member.Id) is { IsConnected: true, ImitatesGo: false, Member: IPeerHandler peer }
            ? peer.ReceiveRemovalNoticeAsync(isWithdrawn) : Task.CompletedTask;

    public async Task<long?> GetRevisionAsync(ClusterMember member, ulong clusterId, CancellationToken cancellation) =>
        (await GetHashAsync(member, 0, cancellation).ConfigureAwait(false))?.Revision;

    public async Task<bool> CanReadAsync(ClusterMember member, CancellationToken cancellation)
    {
        if (cluster.Find(member.Id) is null or { ImitatesGo: true, CompatVersion.Minor: 4 })
        {
            return false;
        }

        Task read = cluster.Find(member.Id).Running.ReadBarrierAsync(cancellation).AsTask();
        await read.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return read.IsCompletedSuccessfully;
    }

    public Task<PeerVersion?> GetVersionAsync(ClusterMember member, CancellationToken cancellation) => Task.FromResult(
        cluster.Find(member.Id) is { Member: { } running, IsConnected: true }
            ? new PeerVersion(cluster.Find(member.Id).ReportedVersion
                ?? running.AdvertisedVersion, running.Cluster.Version is { } version ? $"{version.ToString(2)}.0" : "not_decided")
            : null);

    /// <summary>How often this member has asked about a downgrade, which takes a quorum on a real peer.</summary>
    public int DowngradeQuestions { get; private set; }

    public Task<bool?> GetDowngradeEnabledAsync(ClusterMember member, CancellationToken cancellation)
    {
        DowngradeQuestions++;
        return Task.FromResult<bool?>(
            cluster.Find(member.Id) is { Member: { } running } ? running.Cluster.DowngradeTarget is not null : null);
    }

    public async Task<bool> RequestDatabaseAsync(string peerUrl, ulong clusterId, ulong memberId, Storage.Files.IFile target,
        CancellationToken cancellation)
    {
        if (cluster.Machines.Find(each => each.PeerUrl == peerUrl) is not { IsConnected: true, Member: { } other }
            || other.ClusterId != clusterId)
        {
            return false;
        }

        using BoltReadTransaction copy = await other.SnapshotAsync(cancellation).ConfigureAwait(false);
        copy.CopyTo(part => target.Write(target.Length, part));
        return true;
    }

    /// <summary>The path of each request about leases that this member has sent to a leader.</summary>
    public List<string> LeasePosts { get; } = [];

    public async Task<byte[]?> PostLeaseAsync(ClusterMember leader, string path, byte[] body, CancellationToken cancellation)
    {
        if (cluster.Find(leader.Id) is not { Member: { } running, IsConnected: true } || !IsConnected)
        {
            throw new HttpRequestException("unreachable");
        }

        LeasePosts.Add(path);
        if (path == RenewalBatch.Path)
        {
            try
            {
                return cluster.Find(leader.Id).ImitatesGo ? null : RenewalBatch.Encode(await running
                    .RenewLocalLeasesAsync(RenewalBatch.Decode(body)!, cancellation).WaitAsync(cancellation)
                    .ConfigureAwait(false));
            }
            catch (Mvcc.Leasing.NotPrimaryException error)
            {
                throw new HttpRequestException(error.Message);
            }
        }

        if (path == "/leases")
        {
            Protocol.LeaseKeepAliveRequest request = Protocol.LeaseKeepAliveRequest.Parser.ParseFrom(body);
            return await running.RenewLocalLeaseAsync(request.ID, cancellation).WaitAsync(cancellation).ConfigureAwait(false)
                is { } ttl
                ? Google.Protobuf.MessageExtensions.ToByteArray(
                new Protocol.LeaseKeepAliveResponse { ID = request.ID, TTL = ttl })
                : null;
        }

        Protocol.LeaseTimeToLiveRequest wanted = LeaseInternal.DecodeRequest(body);
        return Google.Protobuf.MessageExtensions.ToByteArray(new Protocol.Leases.LeaseInternalResponse
        {
            LeaseTimeToLiveResponse = await running.LocalLeaseTimeToLiveAsync(wanted.ID, wanted.Keys, cancellation),
        });
    }

    public async Task PromoteAsync(ClusterMember leader, ulong id, ForwardedCaller? caller, CancellationToken cancellation)
    {
        VirtualMember peer = cluster.Find(leader.Id);
        await (peer.PromotionRefusal is { } refusal ? throw refusal : peer.Running.PromoteLocalAsync(id, cancellation))
            .ConfigureAwait(false);
        await cluster.Time.PauseAsync(peer.ResponseTime, cancellation).ConfigureAwait(false);
    }

    public async Task<Mvcc.KeyHash?> GetHashAsync(ClusterMember member, long revision, CancellationToken cancellation)
    {
        await cluster.Time.PauseAsync(cluster.Find(member.Id)?.ResponseTime ?? default, cancellation).ConfigureAwait(false);
        try
        {
            return cluster.Find(member.Id) is { Member: { } running, IsConnected: true } peer
                ? (peer.ReportedHash ?? (hash => hash))(running.Keyspace.HashKv(revision))
                : null;
        }
        catch (EtcdException)
        {
            return null;
        }
    }

    public Task StopAsync() => Task.CompletedTask;

    /// <summary>Stores and delivers a Raft snapshot as the real HTTP handler for peers does.</summary>
    public void Receive(Message message, byte[] database)
    {
        using (var incoming = new IncomingDatabase(Running.Options.Files, Running.SnapshotDirectory, "tmp"))
        {
            incoming.File.Write(0, database);
            incoming.Complete(message.Snapshot!.Metadata.Index);
        }

        Running.Receive(RaftWire.DecodeMessage(RaftWire.Encode(new Message
        {
            Type = message.Type,
            From = message.From,
            To = message.To,
            Term = message.Term,
            Snapshot = AdjustSnapshot(message.Snapshot),
        })));
        SnapshotReceived?.Invoke(message.Snapshot.Metadata);
    }
}
