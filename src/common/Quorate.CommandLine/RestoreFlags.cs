namespace Quorate.CommandLine;

/// <summary>The flags of "snapshot restore", a command of both etcdutl and etcdctl (spec 07 §12.3).</summary>
internal static class RestoreFlags
{
    /// <summary>Adds the flags that describe the new member and its cluster. "backup restore" has them too.</summary>
    public static FlagSet AddMember(FlagSet flags) => flags
        .Add("wal-dir", FlagSet.Kind.Text, "", "Directory for the write-ahead log; by default, member/wal in the data directory")
        .Add("name", FlagSet.Kind.Text, "default", "Name of the restored member")
        .Add("initial-cluster", FlagSet.Kind.Text, "default=http://localhost:2380",
            "All members of the new cluster with their peer URLs, as NAME=URL,...")
        .Add("initial-cluster-token", FlagSet.Kind.Text, "etcd-cluster",
            "Token from which the new cluster ID and member IDs are derived; use the same token for all members")
        .Add("initial-advertise-peer-urls", FlagSet.Kind.Text, "http://localhost:2380",
            "Comma-separated peer URLs of the restored member, as in --initial-cluster");

    public static void AddAll(FlagSet flags) => AddMember(flags)
        .Add("data-dir", FlagSet.Kind.Text, "", "Data directory to create, which must be missing or empty; by default, NAME.etcd")
        .Add("skip-hash-check", FlagSet.Kind.Boolean, "false",
            "Do not verify the snapshot's checksum; required for a database file that was copied from a data directory")
        .Add("initial-memory-map-size", FlagSet.Kind.Bytes, "10737418240", "Accepted for compatibility; it has no effect")
        .Add("bump-revision", FlagSet.Kind.Unsigned, "0", "Number to add to the snapshot's revision; requires --mark-compacted")
        .Add("mark-compacted", FlagSet.Kind.Boolean, "false",
            "After increasing the revision with --bump-revision (required), mark all earlier revisions as compacted");
}
