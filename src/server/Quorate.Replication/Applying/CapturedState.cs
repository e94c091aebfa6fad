using Quorate.Mvcc.Backing;
using Quorate.Raft.Messages;
using Quorate.Storage.Bolt;

namespace Quorate.Replication.Applying;

/// <summary>
/// The state at an index whose database has just been committed. It is valid only during the callback that receives it, because
/// the next commit changes the database.
/// </summary>
internal sealed record CapturedState(ulong Index, ulong Term, ConfState Configuration, byte[] Membership, Backend Backend)
{
    public Snapshot ToSnapshot() => new(new SnapshotMetadata(Index, Term, Configuration), Membership);

    /// <summary>Opens a view of the database at this index. The caller disposes it.</summary>
    public BoltReadTransaction Database() => Backend.BeginCopy();
}
