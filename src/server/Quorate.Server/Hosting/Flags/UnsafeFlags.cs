namespace Quorate.Server.Hosting.Flags;

/// <summary>The flags that can lose data.</summary>
internal sealed class UnsafeFlags(FlagReader flags)
{
    public Flag<bool> ForceNewCluster { get; } = flags.Boolean("force-new-cluster", "false",
        "Turn this member into a one-member cluster by removing all others, to recover from a lost quorum. It keeps all "
        + "entries of its log, including uncommitted ones.");

    public Flag<bool> NoFsync { get; } = flags.Boolean("unsafe-no-fsync", "false",
        "Do not sync writes to disk. Acknowledged writes can be lost if the machine crashes.");
}
