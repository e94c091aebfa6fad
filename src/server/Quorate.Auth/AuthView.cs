using System.Collections.Concurrent;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth;

/// <summary>
/// An immutable snapshot of all users and roles, and of whether auth is enabled. Only its caches of permissions change.
/// </summary>
internal sealed record AuthView(
    bool IsEnabled, ulong Revision, IReadOnlyDictionary<string, User> Users, IReadOnlyDictionary<string, Role> Roles)
{
    internal const string Root = "root";

    private readonly ConcurrentDictionary<string, UserPermissions> _permissions = new();
    private readonly ConcurrentDictionary<string, RangePermissions> _ranges = new();
    private readonly ConcurrentDictionary<string, UserPermissions> _permissionsByRoles = new();

    /// <summary>
    /// The auth revision at which auth was last disabled, which revokes all tokens. It is not stored, so it is 0 if auth has not
    /// been disabled since the users and roles were loaded from the database.
    /// </summary>
    internal ulong DisabledAt { get; init; }

    /// <summary>
    /// Whether the caller's permissions must be checked; every check asks this instead of <see cref="IsEnabled"/>. While auth is
    /// off, it throws for an external caller, because each holder of a company's certificate would otherwise be root.
    /// </summary>
    internal bool AppliesTo(AuthInfo? caller)
    {
        if (!IsEnabled && caller is { IsExternal: true })
        {
            throw ExternalCallerRefusal.Error;
        }

        return IsEnabled;
    }

    public bool HasRootRole(string user) => Users.TryGetValue(user, out User? found) && found.Roles.Contains(Root);

    /// <summary>Returns the first of the given roles that a user has; null for none.</summary>
    internal string? FindRole(string user, params ReadOnlySpan<string> roles)
    {
        if (Users.TryGetValue(user, out User? found))
        {
            foreach (string role in roles)
            {
                if (found.Roles.Contains(role))
                {
                    return role;
                }
            }
        }

        return null;
    }

    /// <summary>
    /// Whether a caller may see all users, roles, limits and calls, and the names of all keys. It says nothing about values.
    /// </summary>
    internal bool MayObserve(AuthInfo? caller) => !AppliesTo(caller) || (caller is not null
        && FindRole(caller.Username, Root, ReservedRoles.Observer, ReservedRoles.Backup) is not null);

    /// <summary>Returns the role for which a user counts as an administrator; null for none. An observer is none.</summary>
    internal string? AdministrativeRoleOf(string user) => FindRole(user, Root, ReservedRoles.Backup, ReservedRoles.Maintainer);

    internal UserPermissions PermissionsOf(string user) => _permissions.GetOrAdd(user, name =>
        PermissionsOf(Users.TryGetValue(name, out User? found) ? [.. found.Roles.Where(Roles.ContainsKey)] : []));

    /// <summary>
    /// Returns the keys that decide whether a user may read or write all keys of a lease. If the user's permissions cover the
    /// whole range in which they lie, all keys get the same verdict, so one is enough. That one can still fail for an old token.
    /// </summary>
    internal byte[][] KeysToCheck(string? user, Lessor leases, long lease, bool writes)
    {
        UserPermissions? own = user is not null && Users.ContainsKey(user) ? PermissionsOf(user) : null;
        return leases.KeysUnlessWithin(lease, range => own is not null && (writes ? own.MayWrite(range) : own.MayRead(range)));
    }

    internal AuthInfo Identify(string user) => new(user, Revision) { Basis = this };

    /// <summary>
    /// Whether a caller still has the password, roles and permissions of the view in which it was identified (its <c>Basis</c>),
    /// and auth was not disabled in between. If so, every check that it has passed would still pass. Passwords are compared by
    /// reference, because setting even the same one again revokes the user's tokens.
    /// </summary>
    internal bool Upholds(AuthInfo caller) => caller.Basis is { } basis && basis.Revision >= DisabledAt
        && basis.Users.TryGetValue(caller.Username, out User? before) && Users.TryGetValue(caller.Username, out User? now)
        && ReferenceEquals(before.Password, now.Password)
        && before.Roles.All(role => now.Roles.Contains(role) && KeepsPermissions(basis, role));

    /// <summary>
    /// Whether a role has a read-only or write-only permission, and also a permission of another type for the same range, so that
    /// it allows more than was granted. A grant is meant to replace the permission for its range, but leaves such a duplicate if
    /// an earlier permission of the role starts at the same key (spec 03 §6.2).
    /// </summary>
    internal bool HasWiderDuplicate(string role, Permission granted) => granted.PermType != Permission.Types.Type.Readwrite
        && Roles.TryGetValue(role, out Role? found) && found.KeyPermission.Contains(granted)
        && found.KeyPermission.Any(other => other.Key == granted.Key && other.RangeEnd == granted.RangeEnd
            && other.PermType != granted.PermType && Enum.IsDefined(other.PermType));

    /// <summary>
    /// Returns one object for all users with these roles. A name can contain any separator, so the key of the cache gives the
    /// length of each name: different lists of roles must never have the same key.
    /// </summary>
    private UserPermissions PermissionsOf(string[] roles) =>
        _permissionsByRoles.GetOrAdd(string.Concat(roles.Select(role => $"{role.Length}:{role}")),
            _ => new([.. roles.Select(role => _ranges.GetOrAdd(role, name => new([Roles[name]])))])
            {
                HasBackupRole = roles.Contains(ReservedRoles.Backup),
            });

    private bool KeepsPermissions(AuthView basis, string role) => !basis.Roles.TryGetValue(role, out Role? before)
        || (Roles.TryGetValue(role, out Role? now)
            && (ReferenceEquals(before, now) || !before.KeyPermission.Except(now.KeyPermission).Any()));
}
