namespace Quorate.Replication.Start.Bootstrap;

/// <summary>
/// The member's database is damaged or missing. If its log is intact, a copy of another member's database can replace it.
/// </summary>
internal sealed class DatabaseLostException(string message, Exception? inner = null) : BootstrapException(message, inner)
{
    /// <summary>Returns etcd's error for a database that is older than the last snapshot in the log.</summary>
    public static DatabaseLostException BehindSnapshot() => new("failed to recover v3 backend from snapshot: "
        + "failed to find database snapshot file (snap: snapshot file doesn't exist)");
}
