namespace Quorate.Client;

/// <summary>
/// The isolation level of <see cref="EtcdClient.TransactAsync{T}(Func{EtcdWork, Task{T}}, Isolation, CancellationToken)"/>. It
/// determines which changes by other clients make the function run again.
/// </summary>
public enum Isolation
{
    /// <summary>Changes of the keys that it has read, and of the keys that it writes. All reads see the same revision.</summary>
    SerializableSnapshot,

    /// <summary>Changes of the keys that it has read. All reads see the same revision.</summary>
    Serializable,

    /// <summary>Changes of the keys that it has read. Two reads may see different revisions.</summary>
    RepeatableReads,

    /// <summary>None. The writes are still committed together.</summary>
    ReadCommitted,
}
