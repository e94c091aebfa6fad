namespace Quorate.Server.Hosting.Flags;

/// <summary>The flags that can lose data.</summary>
internal sealed class UnsafeFlags(FlagReader flags)
{
    public Flag<bool> ForceNewCluster { get; } = flags.Boolean("force-new-cluster", "false",
        "Recover from a lost quorum by removing all other members, so that this member forms a cluster alone. All entries in its "
        + "log are kept, including uncommitted ones. Unless it was the only voter or one of two, the revision jumps ahead, so "
        + "that clients reload. If the last start had this flag too, a member that could lose writes exits instead.");

    public Flag<bool> NoFsync { get; } = flags.Boolean("unsafe-no-fsync", "false",
        "Do not sync writes to disk. Acknowledged writes can be lost if the machine crashes.");
}
