using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Client;

/// <summary>Users, roles and permissions.</summary>
public partial class EtcdClient
{
    /// <summary>Enables authentication: every call then needs a user. First create a user "root" with the role "root".</summary>
    public virtual Task EnableAuthAsync(CancellationToken cancellation = default) =>
        CallAuthAsync((auth, options) => auth.AuthEnableAsync(new AuthEnableRequest(), options), cancellation);

    /// <summary>Disables authentication. Every client can then read and write all keys.</summary>
    public virtual Task DisableAuthAsync(CancellationToken cancellation = default) =>
        CallAuthAsync((auth, options) => auth.AuthDisableAsync(new AuthDisableRequest(), options), cancellation);

    /// <param name="password">The password; null if the user can log in only with a client certificate.</param>
    public virtual Task AddUserAsync(string name, string? password, CancellationToken cancellation = default)
    {
        var request = new AuthUserAddRequest
        {
            Name = name,
            Password = password ?? "",
            Options = new UserAddOptions { NoPassword = password is null },
        };
        return CallAuthAsync((auth, options) => auth.UserAddAsync(request, options), cancellation);
    }

    public virtual Task DeleteUserAsync(string name, CancellationToken cancellation = default) =>
        CallAuthAsync((auth, options) => auth.UserDeleteAsync(new AuthUserDeleteRequest { Name = name }, options), cancellation);

    public virtual Task ChangePasswordAsync(string name, string password, CancellationToken cancellation = default)
    {
        var request = new AuthUserChangePasswordRequest { Name = name, Password = password };
        return CallAuthAsync((auth, options) => auth.UserChangePasswordAsync(request, options), cancellation);
    }

    public virtual Task GrantRoleAsync(string user, string role, CancellationToken cancellation = default)
    {
        var request = new AuthUserGrantRoleRequest { User = user, Role = role };
        return CallAuthAsync((auth, options) => auth.UserGrantRoleAsync(request, options), cancellation);
    }

    public virtual Task RevokeRoleAsync(string user, string role, CancellationToken cancellation = default)
    {
        var request = new AuthUserRevokeRoleRequest { Name = user, Role = role };
        return CallAuthAsync((auth, options) => auth.UserRevokeRoleAsync(request, options), cancellation);
    }

    public virtual Task AddRoleAsync(string name, CancellationToken cancellation = default) =>
        CallAuthAsync((auth, options) => auth.RoleAddAsync(new AuthRoleAddRequest { Name = name }, options), cancellation);

    public virtual Task DeleteRoleAsync(string name, CancellationToken cancellation = default) =>
        CallAuthAsync((auth, options) => auth.RoleDeleteAsync(new AuthRoleDeleteRequest { Role = name }, options), cancellation);

    /// <summary>Gives a role the permission to read or to write a range, or both.</summary>
    public virtual Task GrantPermissionAsync(string role, KeyRange range, bool mayRead, bool mayWrite,
        CancellationToken cancellation = default)
    {
        if (!mayRead && !mayWrite)
        {
            throw new ArgumentException("a permission is to read or to write", nameof(mayRead));
        }

        var permission = new Permission
        {
            PermType = (mayRead, mayWrite) switch
            {
                (true, true) => Permission.Types.Type.Readwrite,
                (true, false) => Permission.Types.Type.Read,
                _ => Permission.Types.Type.Write,
            },
            Key = range.Key,
            RangeEnd = range.End,
        };
        var request = new AuthRoleGrantPermissionRequest { Name = role, Perm = permission };
        return CallAuthAsync((auth, options) => auth.RoleGrantPermissionAsync(request, options), cancellation);
    }

    public virtual Task RevokePermissionAsync(string role, KeyRange range, CancellationToken cancellation = default)
    {
        var request = new AuthRoleRevokePermissionRequest { Role = role, Key = range.Key, RangeEnd = range.End };
        return CallAuthAsync((auth, options) => auth.RoleRevokePermissionAsync(request, options), cancellation);
    }

    /// <summary>Lists the names of all users.</summary>
    public virtual async Task<IReadOnlyList<string>> ListUsersAsync(CancellationToken cancellation = default)
    {
        AuthUserListResponse response = await CallAuthAsync((auth, options) =>
            auth.UserListAsync(new AuthUserListRequest(), options), cancellation, isRead: true).ConfigureAwait(false);
        return [.. response.Users];
    }

    /// <summary>Lists the roles of a user.</summary>
    public virtual async Task<IReadOnlyList<string>> GetRolesAsync(string user, CancellationToken cancellation = default)
    {
        AuthUserGetResponse response = await CallAuthAsync((auth, options) =>
            auth.UserGetAsync(new AuthUserGetRequest { Name = user }, options), cancellation, isRead: true).ConfigureAwait(false);
        return [.. response.Roles];
    }

    /// <summary>Lists the names of all roles.</summary>
    public virtual async Task<IReadOnlyList<string>> ListRolesAsync(CancellationToken cancellation = default)
    {
        AuthRoleListResponse response = await CallAuthAsync((auth, options) =>
            auth.RoleListAsync(new AuthRoleListRequest(), options), cancellation, isRead: true).ConfigureAwait(false);
        return [.. response.Roles];
    }

    /// <summary>Lists the permissions of a role.</summary>
    public virtual async Task<IReadOnlyList<KeyPermission>> GetPermissionsAsync(string role,
        CancellationToken cancellation = default)
    {
        AuthRoleGetResponse response = await CallAuthAsync((auth, options) =>
            auth.RoleGetAsync(new AuthRoleGetRequest { Role = role }, options), cancellation, isRead: true).ConfigureAwait(false);
        return [.. response.Perm.Select(permission => new KeyPermission(
            KeyRange.Between(EtcdBytes.Of(permission.Key), EtcdBytes.Of(permission.RangeEnd)),
            permission.PermType is Permission.Types.Type.Read or Permission.Types.Type.Readwrite,
            permission.PermType is Permission.Types.Type.Write or Permission.Types.Type.Readwrite))];
    }

    private Task<T> CallAuthAsync<T>(Func<Auth.AuthClient, CallOptions, AsyncUnaryCall<T>> call, CancellationToken cancellation,
        bool isRead = false) =>
        CallAsync((calls, options) => call(new Auth.AuthClient(calls), options), isRead, cancellation);
}
