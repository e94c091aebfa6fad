using Quorate.Raft.Messages;

namespace Quorate.Storage.Wal;

/// <summary>The content of a write-ahead log after a snapshot.</summary>
/// <param name="Metadata">An encoded etcdserverpb.Metadata: the ids of the member and the cluster.</param>
/// <param name="HardState">The last hard state in the log.</param>
/// <param name="Entries">The entries in order, without gaps. Of an entry that was overwritten, only the last version.</param>
/// <param name="WasRepaired">
/// Whether an incomplete last record was removed. Unless disk space was low, a copy of the damaged segment remains, with the
/// suffix ".broken".
/// </param>
internal sealed record WalContents(byte[] Metadata, HardState HardState, List<Entry> Entries, bool WasRepaired);
