using System.ComponentModel;

namespace Quorate.Raft;

/// <summary>An entry of the replicated log. It is stored and forwarded exactly as received (spec 08 §3.1).</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct Entry(ulong Term, ulong Index, EntryType Type, ReadOnlyMemory<byte> Data);
