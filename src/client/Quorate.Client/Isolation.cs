namespace Quorate.Client;

/// <summary>
/// The isolation level of <see cref="EtcdClient.TransactAsync{T}(Func{EtcdWork, Task{T}}, Isolation, CancellationToken)"/>. It
/// determines which changes by other clients make the function run again.
/// </summary>
public enum Isolation
{
    /// <summary>
    /// The function runs again if a key that it has read or that it writes was changed. All reads see the same revision.
    /// </summary>
    SerializableSnapshot,

    /// <summary>The function runs again if a key that it has read was changed. All reads see the same revision.</summary>
    Serializable,

    /// <summary>The function runs again if a key that it has read was changed. Two reads may see different revisions.</summary>
    RepeatableReads,

    /// <summary>Changes by other clients never make the function run again. The writes are still committed together.</summary>
    ReadCommitted,
}
