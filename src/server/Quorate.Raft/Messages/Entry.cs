namespace Quorate.Raft.Messages;

/// <summary>An entry of the replicated log. It is stored and forwarded exactly as received (spec 08 §3.1).</summary>
internal readonly record struct Entry(ulong Term, ulong Index, EntryType Type, ReadOnlyMemory<byte> Data);
