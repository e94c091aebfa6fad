using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>Explains a denial by a member of Go etcd, to which the <see cref="ReservedRoles"/> are empty roles.</summary>
internal static class ReservedRoleAdvice
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);

    /// <summary>Whether an error or one of its causes is a denial. Before 3.6, etcd words some of them differently.</summary>
    public static bool IsDenial(Exception? error) => error is not null
        && (((error as RpcException)?.Status.Detail ?? (error as EtcdException)?.Detail)
            is "etcdserver: permission denied" or "auth: permission denied" || IsDenial(error.InnerException));

    /// <summary>Returns advice if the client's user has a reserved role, and one of its endpoints runs Go etcd.</summary>
    /// <param name="token">The token of the denied call, which saves a login; null for none.</param>
    public static async Task<string?> FindAsync(EtcdClientOptions options, string? token)
    {
        if (CallerName.Of(options) is not { Length: > 0 } user)
        {
            return null;
        }

        options = options with { CallTimeout = s_timeout, WaitsForMember = false };
        string?[] roles = await Task.WhenAll(options.Endpoints.Select(endpoint =>
            FindIgnoredRolesAsync(options with { Endpoints = [endpoint] }, user, token))).ConfigureAwait(false);
        string[] endpoints = [.. options.Endpoints.Where((_, index) => roles[index] is not null)];
        return endpoints.Length == 0 ? null
            : $"Go etcd runs at {string.Join(", ", endpoints)}, and gives no rights for {roles.OfType<string>().First()}. "
                + "Use a Quorate member, or a user with the role root.";
    }

    /// <summary>Returns the user's reserved roles as a text; null if it has none, or the member may be Quorate's.</summary>
    private static async Task<string?> FindIgnoredRolesAsync(EtcdClientOptions options, string user, string? token)
    {
        await using var client = new EtcdClient(options);
        client.Connection.Token = token ?? client.Connection.Token;
        try
        {
            string[] roles = [.. (await client.GetRolesAsync(user).ConfigureAwait(false)).Where(ReservedRoles.Contains)];
            return roles.Length > 0 && await LimitSettings.ReadAsync(client).ConfigureAwait(false) is null
                ? string.Join(" or ", roles.Select(role => $"the role {role}")) : null;
        }
        catch (EtcdException)
        {
            // The denial is reported all the same.
            return null;
        }
    }
}
