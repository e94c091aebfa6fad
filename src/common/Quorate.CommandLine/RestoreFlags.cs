namespace Quorate.CommandLine;

/// <summary>The flags of "snapshot restore", a command of both etcdutl and etcdctl (spec 07 §12.3).</summary>
internal static class RestoreFlags
{
    public static readonly Flag<string> WalDir = Flag.Text("wal-dir", "",
        "Directory for the write-ahead log; by default, member/wal in the data directory");
    public static readonly Flag<string> Name = Flag.Text("name", "default", "Name of the restored member");
    public static readonly Flag<string> InitialCluster = Flag.Address("initial-cluster", "default=http://localhost:2380",
        "All members of the new cluster with their peer URLs, as NAME=URL,...");
    public static readonly Flag<string> InitialClusterToken = Flag.Text("initial-cluster-token", "etcd-cluster",
        "Token from which the new cluster ID and member IDs are derived; use the same token for all members. A restore with "
        + "neither this flag nor --initial-cluster uses a random one");
    public static readonly Flag<string> InitialAdvertisePeerUrls = Flag.Address("initial-advertise-peer-urls",
        "http://localhost:2380", "Comma-separated peer URLs of the restored member, as in --initial-cluster");
    public static readonly Flag<string> DataDir = Flag.Text("data-dir", "",
        "Data directory to create, which must be missing or empty; by default, NAME.etcd");
    public static readonly Flag<bool> SkipHashCheck = Flag.Boolean("skip-hash-check",
        "Do not verify the snapshot's checksum; required for a database file that was copied from a data directory");
    public static readonly Flag<long> InitialMemoryMapSize = Flag.Bytes("initial-memory-map-size", 10737418240,
        "Accepted for compatibility; it has no effect");
    public static readonly Flag<long> BumpRevision = Flag.Unsigned("bump-revision", 0,
        "Number to add to the snapshot's revision; requires --mark-compacted. Without this flag, a cluster of one member gets a "
        + "revision from the clock, and a larger one keeps that of the snapshot");
    public static readonly Flag<bool> KeepRevision = Flag.Boolean("keep-revision",
        "Keep the snapshot's revision and its revision history, as etcd does; you must then restart all clients of the old "
        + "cluster. The same as --bump-revision=0");
    public static readonly Flag<bool> MarkCompacted = Flag.Boolean("mark-compacted",
        "After increasing the revision with --bump-revision (required), mark all earlier revisions as compacted");

    /// <summary>Adds the flags that describe the new member and its cluster. "backup restore" has them too.</summary>
    public static FlagSet AddMember(FlagSet flags) => flags
        .Add(WalDir, Name, InitialCluster, InitialClusterToken, InitialAdvertisePeerUrls);

    public static void AddAll(FlagSet flags) => AddMember(flags)
        .Add(DataDir, SkipHashCheck, InitialMemoryMapSize, BumpRevision, MarkCompacted, KeepRevision);
}
