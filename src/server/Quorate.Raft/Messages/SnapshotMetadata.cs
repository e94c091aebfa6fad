namespace Quorate.Raft.Messages;

/// <summary>Index and term of the last entry that a snapshot covers, and the configuration at that entry.</summary>
internal readonly record struct SnapshotMetadata(ulong Index, ulong Term, ConfState ConfState)
{
    public static readonly SnapshotMetadata Empty = new(0, 0, ConfState.Empty);
}
