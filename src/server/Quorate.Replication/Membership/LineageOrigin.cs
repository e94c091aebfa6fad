namespace Quorate.Replication.Membership;

/// <summary>How a <see cref="Lineage"/> began.</summary>
internal enum LineageOrigin
{
    /// <summary>Members started with empty data directories.</summary>
    Founded,

    /// <summary>The data directories were made from a snapshot or a backup.</summary>
    Restored,

    /// <summary>One member was made a cluster of its own, after a lost quorum.</summary>
    Recovered,

    /// <summary>The cluster began under etcd or an older Quorate, and none of its members had a lineage.</summary>
    Inherited,
}
