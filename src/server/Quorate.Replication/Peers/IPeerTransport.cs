using Quorate.Protocol.Verdicts;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Storage.Bolt;

namespace Quorate.Replication.Peers;

/// <summary>
/// Connects a member with its peers. The methods for messages never wait for a socket: a message that cannot be queued is
/// dropped, and its receiver is reported as unreachable. The member calls them from its own threads.
/// </summary>
internal interface IPeerTransport
{
    /// <summary>A sentence with the progress of each long copy of a database from or to this member.</summary>
    IEnumerable<string> Transfers { get; }

    /// <summary>How many bytes a member has been sent so far in the latest copy of the database to it.</summary>
    long CopiedBytes(ulong member);

    /// <summary>Starts to exchange messages with peers. Received ones go to the handler.</summary>
    void Start(IPeerHandler handler);

    void Send(IReadOnlyList<Message> messages);

    /// <summary>
    /// Whether a snapshot for a member should be taken now. If the database is large, the first call begins to copy it to the
    /// member in advance, and the result is false until the member has nearly all of it. The member loop repeats the call for as
    /// long as the snapshot is needed.
    /// </summary>
    bool PrepareSnapshot(ulong member);

    /// <summary>
    /// Sends a snapshot together with its database, and disposes the transaction afterwards, also after a failure. The outcome is
    /// reported to <see cref="IPeerHandler.ReportSnapshot"/>.
    /// </summary>
    void SendSnapshot(Message message, BoltReadTransaction database);

    void AddPeer(ulong id, IReadOnlyList<string> urls);

    /// <summary>Adds a server that is not known to be a member yet, so that responses can be sent to it.</summary>
    void AddRemote(ulong id, IReadOnlyList<string> urls);

    void UpdatePeer(ulong id, IReadOnlyList<string> urls);

    void RemovePeer(ulong id);

    /// <summary>The time since when a peer has been connected; null if it is not connected or not known.</summary>
    DateTimeOffset? ActiveSince(ulong id);

    /// <summary>
    /// The time since the last message of a peer; null if the id is not that of a peer, or if none has arrived since this member
    /// started.
    /// </summary>
    TimeSpan? SinceLastContact(ulong id);

    /// <summary>
    /// Whether a peer has announced that it appends a proposal which carries a term only while it leads that term, and never
    /// forwards it. Only Quorate announces this, so false also means that the peer may run Go etcd.
    /// </summary>
    bool HonoursProposalTerms(ulong id);

    /// <summary>The URLs of a peer, also of one that is not known to be a member yet; null if they are unknown.</summary>
    IReadOnlyList<string>? UrlsOf(ulong id);

    /// <summary>Why the last request to one of these URLs has failed; null if none has, or if that is unknown.</summary>
    string? LastFailureOf(IReadOnlyList<string> peerUrls);

    /// <summary>
    /// Whether the last request to one of these URLs has failed because one side refused the other in the TLS handshake.
    /// </summary>
    bool WasTlsRefused(IReadOnlyList<string> peerUrls);

    /// <summary>What the failure of the last request to one of these URLs says about its cause.</summary>
    DialFault FaultOf(IReadOnlyList<string> peerUrls) => DialFault.Unknown;

    /// <summary>
    /// Tells a member that it is about to be removed, or that it stays after all. Completes when it has sent its clients away, or
    /// has not responded in time. It never fails.
    /// </summary>
    Task AnnounceRemovalAsync(ClusterMember member, bool isWithdrawn);

    /// <summary>Returns why nothing responds at these URLs; null if something does, even a member without an id.</summary>
    Task<string?> ProbeAsync(IReadOnlyList<string> peerUrls, CancellationToken cancellation);

    /// <summary>Whether a process listens at a peer URL, even one that is still starting, hangs, or refuses TLS.</summary>
    async Task<bool> IsListeningAsync(string peerUrl, CancellationToken cancellation) =>
        await ProbeAsync([peerUrl], cancellation).ConfigureAwait(false) is null;

    /// <summary>
    /// Whether a member can serve a linearizable read now, which proves that it has applied all entries that were committed
    /// before this call. Members make such a read to answer /downgrade/enabled (spec 04 §4.7).
    /// </summary>
    Task<bool> CanReadAsync(ClusterMember member, CancellationToken cancellation);

    /// <summary>
    /// Requests the list of members from peer URLs (spec 04 §4.3), one after another in the given order. Returns the first usable
    /// answer, or null. It works before <see cref="Start"/>, because a member that joins or starts a cluster needs the list
    /// before it has an id.
    /// </summary>
    /// <param name="timeout">The time limit for each URL.</param>
    Task<RemoteCluster?> GetClusterAsync(IReadOnlyList<string> peerUrls, TimeSpan timeout, CancellationToken cancellation);

    /// <summary>
    /// Asks the member at a peer URL to send a copy of its database to this member, which has lost its own. The other member
    /// sends it to the peer URLs that the cluster has stored for <paramref name="memberId"/>. Returns false if no complete copy
    /// arrives: etcd's members do not support the request, and a transfer can break off or stall. It works before
    /// <see cref="Start"/>.
    /// </summary>
    Task<bool> RequestDatabaseAsync(string peerUrl, ulong clusterId, ulong memberId, Storage.Files.IFile target,
        CancellationToken cancellation);

    /// <summary>Requests a member's /version; null if it does not answer.</summary>
    Task<PeerVersion?> GetVersionAsync(ClusterMember member, CancellationToken cancellation);

    /// <summary>Requests a member's /downgrade/enabled; null if it does not answer, or does not have this path (3.4).</summary>
    Task<bool?> GetDowngradeEnabledAsync(ClusterMember member, CancellationToken cancellation);

    /// <summary>
    /// Forwards a lease request to the leader (spec 04 §4.6). Returns the body of the response, or null for status 404 (unknown
    /// lease).
    /// </summary>
    Task<byte[]?> PostLeaseAsync(ClusterMember leader, string path, byte[] body, CancellationToken cancellation);

    /// <summary>
    /// Asks the leader to promote a learner (spec 04 §4.4). Throws the leader's error as an <see cref="EtcdException"/>.
    /// </summary>
    Task PromoteAsync(ClusterMember leader, ulong id, ForwardedCaller? caller, CancellationToken cancellation);

    /// <summary>
    /// Requests a member's hash of the key history at a revision; null if it does not answer or lacks that revision.
    /// </summary>
    Task<Mvcc.KeyHash?> GetHashAsync(ClusterMember member, long revision, CancellationToken cancellation);

    /// <summary>
    /// Requests the revision of a member of any cluster; null if it does not answer. It works before <see cref="Start"/>, and
    /// costs that member a hash of its data.
    /// </summary>
    Task<long?> GetRevisionAsync(ClusterMember member, ulong clusterId, CancellationToken cancellation);

    /// <summary>Closes all connections. No other method may be called afterwards.</summary>
    Task StopAsync();
}
