using System.ComponentModel;
using Quorate.Raft;

namespace Quorate.Storage.Wal;

/// <summary>The record of a saved snapshot. etcd 3.4 writes no configuration into it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct WalSnapshot(ulong Index, ulong Term, ConfState? ConfState);
