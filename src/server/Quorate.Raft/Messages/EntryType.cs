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
    /// A change of any number of members at once, for joint consensus. Neither etcd nor Quorate proposes one, and both stop when
    /// they would have to apply one. Until then, it counts as a pending configuration change.
    /// </summary>
    ConfChangeV2 = 2,
}
