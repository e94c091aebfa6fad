using Quorate.Mvcc.Backing;
using Quorate.Protocol.Authentication;
using Quorate.Storage.Schema;

namespace Quorate.Auth;

/// <summary>
/// Finds the permissions with an empty key, which etcd stored before 3.4.25 and 3.5.8. People meant "from the first key", but in
/// etcd an empty bound sorts last, so such a permission allows nothing (spec 03 §6.6).
/// </summary>
internal static class EmptyKeyGrants
{
    private const int MaxNamed = 10;

    /// <summary>Returns the names of the roles that have such a permission. Those of the role root have no effect.</summary>
    public static string[] RolesAmong(IEnumerable<Role> roles) =>
    [
        .. roles.Where(role => role.KeyPermission.Any(permission => permission.Key.IsEmpty))
            .Select(role => ForeignText.Decode(role.Name.Span)).Where(name => name != AuthView.Root)
            .Order(StringComparer.Ordinal),
    ];

    /// <inheritdoc cref="RolesAmong"/>
    public static string[] RolesIn(Backend backend) =>
        RolesAmong(backend.Read(Buckets.AuthRoles).Select(pair => Role.Parser.ParseFrom(pair.Value)));

    /// <summary>Returns the problem and its remedy, without a final period.</summary>
    public static string Describe(IReadOnlyList<string> roles)
    {
        string named = string.Join(", ", roles.Take(MaxNamed).Select(role => $"role \"{role}\""));
        string others = roles.Count > MaxNamed ? $" and {roles.Count - MaxNamed} more" : "";
        return $"A permission with an empty key is stored in {named}{others}. It allows nothing, as in etcd. Delete its line "
            + "from the output of `etcdctl auth export`, or give it the keys that it should allow, and run `etcdctl auth import`";
    }
}
