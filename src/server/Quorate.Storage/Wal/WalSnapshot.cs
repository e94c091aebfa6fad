using Quorate.Raft.Messages;

namespace Quorate.Storage.Wal;

/// <summary>
/// The record in the write-ahead log that says that a raft snapshot was saved at this index and term. The cluster's configuration
/// is null in records of etcd 3.4, which does not write it, and in the record at index 0 with which a new log begins.
/// </summary>
internal readonly record struct WalSnapshot(ulong Index, ulong Term, ConfState? ConfState);
