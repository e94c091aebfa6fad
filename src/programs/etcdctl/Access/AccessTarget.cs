using Quorate.Client;
using Quorate.CommandLine;

namespace Quorate.Etcdctl.Access;

/// <summary>Works out the state that an import leaves: all that its file lists, and what stays of the rest.</summary>
internal static class AccessTarget
{
    /// <summary>The most limits that a member accepts.</summary>
    public const int MaxLimits = 1000;

    /// <param name="deletes">Whether the users, roles and limits that the file does not list are deleted.</param>
    /// <param name="caller">The user who imports; null if there is none.</param>
    /// <exception cref="InvalidDataException">The file does not fit the cluster, or would lock somebody out.</exception>
    public static AccessState Of(AccessState now, AccessFile file, bool deletes, string? caller)
    {
        if (deletes && file.State.Users.Count + file.State.Roles.Count == 0)
        {
            throw AccessFile.Mistake(1, "the file lists no user or role, so --delete would delete them all");
        }

        var target = new AccessState();
        foreach ((string role, Dictionary<KeyRange, Rights> permissions) in now.Roles.Where(role => Stays(role.Key))
            .Concat(file.State.Roles))
        {
            target.Roles[role] = permissions;
        }

        foreach ((string user, SortedSet<string> roles) in now.Users.Where(user => !deletes || user.Key == AccessState.Root))
        {
            target.Users[user] = new(roles.Where(Exists), StringComparer.Ordinal);
        }

        foreach ((string user, SortedSet<string> roles) in file.State.Users)
        {
            target.Users[user] = roles.FirstOrDefault(role => !Exists(role)) is not { } unknown ? roles
                : throw AccessFile.Mistake(file.MembershipLines[(user, unknown)],
                    $"unknown role {GoText.Quote(unknown)}; add it under \"roles\"");
        }

        CheckRanges(now, file);
        CheckRootIsNotNew(now, file);
        CheckKeepsRootRole(AccessState.Root, now, target, file);
        CheckKeepsRootRole(caller ?? AccessState.Root, now, target, file);
        target.Limits = now.Limits is null ? null : LimitsOf(now, target, file, deletes);
        return target;

        bool Stays(string role) =>
            !AccessState.IsTemporary(role) && (!deletes || role == AccessState.Root || AccessState.IsReserved(role));

        // The role root can be granted without having been added.
        bool Exists(string role) => role == AccessState.Root || target.Roles.ContainsKey(role);
    }

    /// <summary>
    /// Refuses a range that a member would not grant. Old releases of etcd have stored such ranges, so they may stay as they are.
    /// </summary>
    private static void CheckRanges(AccessState now, AccessFile file)
    {
        foreach (((string role, KeyRange range), int line) in file.PermissionLines)
        {
            Rights rights = file.State.Roles[role][range];
            if (now.Roles.GetValueOrDefault(role)?.GetValueOrDefault(range) != rights
                && new RightSet([new(range, rights)]).IsEmpty)
            {
                throw AccessFile.Mistake(line, range.Key.IsEmpty
                    ? "the key is empty, so this permission allows nothing; delete it, or for all keys, give an empty \"prefix\""
                    : "\"end\" must sort after \"key\"");
            }
        }
    }

    /// <summary>
    /// Nobody knows the password of a user that an import adds. "auth enable" only asks that root exists, and would then lock
    /// everybody out.
    /// </summary>
    private static void CheckRootIsNotNew(AccessState now, AccessFile file)
    {
        if (!now.Users.ContainsKey(AccessState.Root) && file.UserLines.TryGetValue(AccessState.Root, out int line))
        {
            throw AccessFile.Mistake(line,
                "the cluster has no user root, and an import cannot give it a password; run \"etcdctl user add root\" first");
        }
    }

    private static void CheckKeepsRootRole(string user, AccessState now, AccessState target, AccessFile file)
    {
        if (now.HasRootRole(user) && !target.HasRootRole(user))
        {
            string who = user == AccessState.Root ? "the user root" : $"your own user {GoText.Quote(user)}";
            throw file.UserLines.TryGetValue(user, out int line)
                ? AccessFile.Mistake(line, $"{who} would lose the role root, and be locked out")
                : new InvalidDataException($"with --delete, would delete {who}; list it, or import as another user");
        }
    }

    private static Dictionary<LimitName, long> LimitsOf(AccessState now, AccessState target, AccessFile file, bool deletes)
    {
        Dictionary<LimitName, long> limits = now.Limits!.Where(limit => Stays(limit.Key)).ToDictionary();
        foreach ((LimitName limit, long max) in file.State.Limits ?? [])
        {
            // "user delete" leaves the user's limits, so an export can have them. They may stay, but cannot be set.
            int line = file.LimitLines[(limit.SubjectKind, limit.Subject)];
            if (limit.User is { } user && !target.Users.ContainsKey(user)
                && (now.Users.ContainsKey(user) || !now.Limits!.TryGetValue(limit, out long old) || old != max))
            {
                throw AccessFile.Mistake(line,
                    $"unknown user {GoText.Quote(user)}; add it under \"users\", or remove its limits");
            }

            limits[limit] = limits.Count < Math.Max(MaxLimits, now.Limits!.Count) ? max
                : throw AccessFile.Mistake(line, $"a cluster can have at most {MaxLimits} limits");
        }

        return limits;

        bool Stays(LimitName limit) => file.State.Limits is null
            ? limit.User is not { } user || target.Users.ContainsKey(user) || !now.Users.ContainsKey(user)
            : !deletes && !file.LimitLines.ContainsKey((limit.SubjectKind, limit.Subject))
                && !file.State.Users.ContainsKey(limit.User ?? "");
    }
}
