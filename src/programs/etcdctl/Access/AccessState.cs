using Google.Protobuf;
using Quorate.Client;

namespace Quorate.Etcdctl.Access;

/// <summary>The users, roles and limits of a cluster or of a file. It has no passwords.</summary>
internal sealed class AccessState
{
    public const string Root = "root";

    /// <summary>The beginning of the names of the roles that exist only while an import runs, or was interrupted.</summary>
    public const string TemporaryPrefix = "quorate-import:";

    /// <summary>The permissions of each role. The role root has none, because it allows everything whatever is stored.</summary>
    public SortedDictionary<string, Dictionary<KeyRange, Rights>> Roles { get; } = new(StringComparer.Ordinal);

    /// <summary>The roles of each user.</summary>
    public SortedDictionary<string, SortedSet<string>> Users { get; } = new(StringComparer.Ordinal);

    /// <summary>The maximum of each limit. It is null for a member of Go etcd, and for a file that is silent on limits.</summary>
    public Dictionary<LimitName, long>? Limits { get; set; }

    /// <summary>The keys at which several stored permissions of a role begin, duplicates included.</summary>
    public HashSet<(string Role, ByteString Key)> SharedStarts { get; } = [];

    /// <summary>Whether Quorate stores a setting in a role, such as a limit, or an import uses it. No file lists these.</summary>
    public static bool IsReserved(string role) =>
        role.StartsWith("quorate-", StringComparison.Ordinal) && role.Contains(':', StringComparison.Ordinal);

    public static bool IsTemporary(string role) => role.StartsWith(TemporaryPrefix, StringComparison.Ordinal);

    public static IEnumerable<KeyRange> Sort(IEnumerable<KeyRange> ranges) => ranges
        .OrderBy(range => RightSet.Sortable(range.Key), StringComparer.Ordinal)
        .ThenBy(range => RightSet.Sortable(range.End), StringComparer.Ordinal);

    public static IEnumerable<LimitName> Sort(IEnumerable<LimitName> limits) => limits.OrderBy(limit => limit.User is not null)
        .ThenBy(limit => RightSet.Sortable(limit.Subject), StringComparer.Ordinal).ThenBy(limit => limit.Kind);

    public bool HasRootRole(string user) => Users.GetValueOrDefault(user)?.Contains(Root) == true;
}
