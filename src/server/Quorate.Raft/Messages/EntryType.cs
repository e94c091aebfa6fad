namespace Quorate.Raft.Messages;

/// <summary>The type of an <see cref="Entry"/>'s data.</summary>
internal enum EntryType
{
    /// <summary>
    /// A request of the host. An entry of this type without data is the first entry of a new leader, or takes the place of a
    /// configuration change that the leader has refused.
    /// </summary>
    Normal = 0,

    /// <summary>A <see cref="ConfChange"/>.</summary>
    ConfChange = 1,

    /// <summary>
    /// A <see cref="ConfChangeV2"/>. It must not be proposed in a cluster that has members running etcd, which cannot apply it.
    /// </summary>
    ConfChangeV2 = 2,
}
