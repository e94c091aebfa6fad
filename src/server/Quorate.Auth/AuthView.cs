using System.Collections.Concurrent;
using System.ComponentModel;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth;

/// <summary>The auth data at one point in time. It is immutable, except for a cache of each user's permissions.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record AuthView(
    bool IsEnabled, ulong Revision, IReadOnlyDictionary<string, User> Users, IReadOnlyDictionary<string, Role> Roles)
{
    internal const string Root = "root";

    private readonly ConcurrentDictionary<string, RangePermissions> _permissions = new();

    public bool HasRootRole(string user) => Users.TryGetValue(user, out User? found) && found.Roles.Contains(Root);

    /// <summary>Returns the number of permissions in all roles of a user; 0 for an unknown user.</summary>
    public int CountPermissions(string user) => Users.TryGetValue(user, out User? found)
        ? found.Roles.Sum(role => Roles.TryGetValue(role, out Role? known) ? known.KeyPermission.Count : 0)
        : 0;

    internal RangePermissions PermissionsOf(string user) => _permissions.GetOrAdd(user, name =>
        new RangePermissions(Users.TryGetValue(name, out User? found)
            ? found.Roles.Where(Roles.ContainsKey).Select(role => Roles[role])
            : []));
}
