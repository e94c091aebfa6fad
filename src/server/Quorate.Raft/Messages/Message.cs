namespace Quorate.Raft.Messages;

/// <summary>A message between members (raftpb.Message). Spec 08 §3 lists which type uses which fields.</summary>
internal sealed class Message
{
    public required MessageType Type { get; init; }

    public ulong To { get; set; }

    public ulong From { get; set; }

    /// <summary>
    /// The sender's term; 0 in messages that carry none. A pre-vote request, and a response that grants it, carry the term in
    /// which the candidate wants to be elected.
    /// </summary>
    public ulong Term { get; set; }

    /// <summary>
    /// The term of the entry at <see cref="Index"/>. In a rejected append, that of the entry at <see cref="RejectHint"/>, and in
    /// a refused vote, that of the entry at <see cref="Commit"/>, if any. In a request for a read index, it may be the sender's
    /// term.
    /// </summary>
    public ulong LogTerm { get; init; }

    public ulong Index { get; init; }

    public IReadOnlyList<Entry> Entries { get; set; } = [];

    public ulong Commit { get; set; }

    /// <summary>Set in <see cref="MessageType.Snap"/> messages only. An empty snapshot is read as null.</summary>
    public Snapshot? Snapshot { get; init; }

    public bool Reject { get; init; }

    public ulong RejectHint { get; init; }

    /// <summary>
    /// In a heartbeat, bytes that the receiver echoes to confirm pending reads. In a vote request, the mark of a leadership
    /// transfer, which makes voters answer although they still hear from their leader.
    /// </summary>
    public ReadOnlyMemory<byte> Context { get; init; }

    /// <summary>Returns the total length of the entries' data.</summary>
    internal long CountEntryBytes()
    {
        long bytes = 0;
        for (int index = Entries.Count - 1; index >= 0; index--)
        {
            bytes += Entries[index].Data.Length;
        }

        return bytes;
    }

    public override string ToString()
    {
        string text = $"{Type} {From:x}->{To:x} term={Term} index={Index}/{LogTerm} commit={Commit}";
        return text + (Entries.Count > 0 ? $" entries={Entries[0].Index}..{Entries[^1].Index}" : "")
            + (Reject ? $" reject hint={RejectHint}" : "")
            + (Snapshot is not null ? $" snapshot={Snapshot.Metadata.Index}/{Snapshot.Metadata.Term}" : "")
            + (Context.Length > 0 ? $" context={Convert.ToHexStringLower(Context.Span)}" : "");
    }
}
