using Quorate.Raft.Messages;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Peers;

/// <summary>The calls that the transport makes to the member, from any thread. None of them blocks.</summary>
internal interface IPeerHandler
{
    /// <summary>Queues a message from a peer. The message is dropped if the queue is full.</summary>
    void Receive(Message message);

    bool IsRemoved(ulong id);

    /// <summary>Whether the id belongs to a current member.</summary>
    bool IsMember(ulong id);

    void ReportUnreachable(ulong id);

    /// <summary>
    /// Called after the last message of a peer whose process seems to have ended: its connections were closed, and a new one was
    /// refused. This may be wrong.
    /// </summary>
    void ReportStopped(ulong id);

    void ReportSnapshot(ulong id, bool failed);

    /// <summary>Called when a peer reports that this member was removed from the cluster. The member verifies that.</summary>
    void ReportRemoved(ulong reporter);

    /// <summary>Called for a peer's <see cref="IPeerTransport.AnnounceRemovalAsync"/>.</summary>
    Task ReceiveRemovalNoticeAsync(bool isWithdrawn);

    /// <summary>The lineage of this member; null if it has none. The transport refuses peers of another one.</summary>
    Lineage? Lineage { get; }

    /// <summary>Called for a request with this member's cluster id from a server that is not one of its peers.</summary>
    void ReportStranger(ulong id, IReadOnlyList<string> urls);

    /// <summary>
    /// Returns whether another member id is unlisted, added, started or removed, as far as this member knows; null if it cannot
    /// tell at present.
    /// </summary>
    Task<MemberIdStatus?> FindStatusAsync(ulong id, CancellationToken cancellation);

    /// <summary>
    /// The directory for databases of received snapshots. The file has to be complete before its message is passed to
    /// <see cref="Receive"/>; SnapshotFiles.DatabasePathOf gives its name.
    /// </summary>
    string SnapshotDirectory { get; }
}
