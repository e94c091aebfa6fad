namespace Quorate.Client;

/// <summary>
/// The isolation level of <see cref="EtcdClient.TransactAsync{T}(Func{EtcdWork, Task{T}}, Isolation, CancellationToken)"/>. It
/// determines which changes by other clients make the function run again.
/// </summary>
public enum Isolation
{
    /// <summary>
    /// The function runs again if a key that it has read, or that it writes, was changed between its first read and its commit.
    /// The deletion of a key that it only writes does not count. All reads see the revision of the first one. A function that
    /// reads nothing from the cluster has no such revision, so its writes are not checked for conflicts.
    /// </summary>
    SerializableSnapshot,

    /// <summary>
    /// The function runs again if a key that it has read was changed between its first read and its commit. All reads see the
    /// revision of the first one. Keys that it only writes are not checked.
    /// </summary>
    Serializable,

    /// <summary>
    /// The function runs again if a key that it has read was changed between that read and the commit. Reads of different keys
    /// may see different revisions.
    /// </summary>
    RepeatableReads,

    /// <summary>Changes by other clients never make the function run again. The writes are still committed together.</summary>
    ReadCommitted,
}
