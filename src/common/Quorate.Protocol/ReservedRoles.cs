namespace Quorate.Protocol;

/// <summary>
/// The roles that give a part of root's rights by their names alone. To members of etcd they are ordinary roles, so they count
/// only at the member that receives a call, and never when a log entry is applied: there, members would disagree on its effect.
/// </summary>
internal static class ReservedRoles
{
    /// <summary>May see all users, roles, limits and calls, and the names of all keys.</summary>
    public const string Observer = "quorate-observer";

    /// <summary>May read all keys, take snapshots and ask for hashes, and see what an observer sees.</summary>
    public const string Backup = "quorate-backup";

    /// <summary>May compact, defragment, end alarms, move the leadership and ask for hashes.</summary>
    public const string Maintainer = "quorate-maintainer";

    public static bool Contains(string role) => role is Observer or Backup or Maintainer;
}
