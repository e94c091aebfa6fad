using System.ComponentModel;
using Quorate.Raft;
using Quorate.Replication.Membership;

namespace Quorate.Server.Replication;

/// <summary>The calls that the transport makes to the member, from any thread. None of them blocks.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IPeerHandler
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
    internal void ReportStopped(ulong id)
    {
    }

    void ReportSnapshot(ulong id, bool failed);

    /// <summary>Called when a peer reports that this member was removed from the cluster. The member verifies that.</summary>
    void ReportRemoved();

    /// <inheritdoc cref="ReportRemoved()"/>
    internal void ReportRemoved(ulong reporter) => ReportRemoved();

    /// <summary>Called for a peer's <see cref="IPeerTransport.AnnounceRemovalAsync"/>.</summary>
    internal Task ReceiveRemovalNoticeAsync(bool isWithdrawn) => Task.CompletedTask;

    /// <summary>The lineage of this member; null if it has none. The transport refuses peers of another one.</summary>
    internal Lineage? Lineage => null;

    /// <summary>Called for a request with this member's cluster id from a server that is not one of its peers.</summary>
    internal void ReportStranger(ulong id, IReadOnlyList<string> urls)
    {
    }

    /// <summary>
    /// Returns whether another member id is unlisted, added, started or removed, as far as this member knows; null if it cannot
    /// tell at present.
    /// </summary>
    internal Task<MemberIdStatus?> FindStatusAsync(ulong id, CancellationToken cancellation) =>
        Task.FromResult<MemberIdStatus?>(IsRemoved(id) ? MemberIdStatus.Removed : MemberIdStatus.Unlisted);

    /// <summary>
    /// The directory for databases of received snapshots. The file has to be complete before its message is passed to
    /// <see cref="Receive"/>; SnapshotFiles.DatabasePathOf gives its name.
    /// </summary>
    string SnapshotDirectory { get; }
}
