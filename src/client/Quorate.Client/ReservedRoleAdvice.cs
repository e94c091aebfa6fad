using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>Explains a denial by a member of Go etcd, to which the <see cref="ReservedRoles"/> are empty roles.</summary>
internal static class ReservedRoleAdvice
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan s_timeForOthers = TimeSpan.FromSeconds(1);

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

        // The first member that settles the question ends the search, so a silent one does not delay an ordinary denial.
        using var settled = new CancellationTokenSource(s_timeout);
        options = options with { WaitsForMember = false };
        Task<Finding?>[] probes = [.. options.Endpoints.Select(endpoint => AskAsync(options, endpoint, user, token, settled))];
        Finding?[] findings = await Task.WhenAll(probes).ConfigureAwait(false);
        return findings.FirstOrDefault(each => each is not null) is { } found
            ? $"Go etcd runs at {found.Endpoint}, and gives no rights for {found.Roles}. If you rely on that role, use a Quorate "
                + "member."
            : null;
    }

    /// <summary>Returns null if the user has no reserved role, or the member may be Quorate's.</summary>
    private static async Task<Finding?> AskAsync(EtcdClientOptions options, string endpoint, string user, string? token,
        CancellationTokenSource settled)
    {
        await using var client = new EtcdClient(options with { Endpoints = [endpoint] });
        client.Connection.Token = token ?? client.Connection.Token;
        try
        {
            IReadOnlyList<string> all = await client.GetRolesAsync(user, settled.Token).ConfigureAwait(false);
            string[] roles = [.. all.Where(ReservedRoles.Contains).Select(role => $"the role {role}")];
            if (roles.Length > 0 && await LimitSettings.ReadAsync(client, settled.Token).ConfigureAwait(false) is not null)
            {
                // The other members need about as long as this one, unless they are silent.
                settled.CancelAfter(s_timeForOthers);
                return null;
            }

            await settled.CancelAsync().ConfigureAwait(false);
            return roles.Length > 0 ? new Finding(endpoint, string.Join(" or ", roles)) : null;
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            // The denial is reported all the same.
            return null;
        }
    }

    private sealed record Finding(string Endpoint, string Roles);
}
