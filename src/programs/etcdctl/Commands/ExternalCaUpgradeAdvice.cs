using Quorate.Client;
using Quorate.Protocol;

namespace Quorate.Etcdctl.Commands;

/// <summary>
/// Warns before an upgrade that it would lock out the callers of external CAs. Members of 0.10.0 give them full access while
/// authentication is off, and later ones refuse them.
/// </summary>
internal static class ExternalCaUpgradeAdvice
{
    public static async Task<IReadOnlyList<Concern>> FindAsync(IReadOnlyList<MemberObservation> members, EtcdClient client)
    {
        // Those members report only that external CAs were changed at some time, and not which ones are left.
        string[] old = [.. members.Where(member => member.Secret?.ExternalChanged > 0
            && member.QuorateVersion?.StartsWith("0.10.", StringComparison.Ordinal) == true).Select(member => member.Label)];
        if (old.Length == 0 || !members.Any(member => member.IsLeader)
            || !await IsAuthenticationOffAsync(client).ConfigureAwait(false))
        {
            return [];
        }

        return
        [
            new Concern(ConcernKind.Unprotected, 0, "Authentication is disabled, so the callers of any external CA in the "
                + $"cluster secret have full access at {string.Join(", ", old)}. Members of later releases refuse them, unless "
                + "their CA is also a previous one. Before you upgrade, add users for all clients, and enable authentication",
                "etcdctl auth enable"),
        ];
    }

    private static async Task<bool> IsAuthenticationOffAsync(EtcdClient client)
    {
        try
        {
            AuthStatusResponse status = await client.CallAsync((calls, options) =>
                new Protocol.Auth.AuthClient(calls).AuthStatusAsync(new(), options), isRead: true).ConfigureAwait(false);
            return !status.Enabled;
        }
        catch (EtcdException)
        {
            // The status of the members matters more, and shows why the cluster does not answer.
            return false;
        }
    }
}
