using Grpc.Core;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol;

namespace Quorate.Etcdctl.Access;

/// <summary>Reads the users, roles and limits of a cluster.</summary>
internal static class AccessReader
{
    private const int MaxAttempts = 5;
    private const string LimitPrefix = "quorate-limit:";

    /// <summary>Each user and role takes a call. Concurrent ones share a read barrier, or on Go etcd a sync of the log.</summary>
    private const int ConcurrentCalls = 100;

    /// <summary>
    /// Returns the state of one moment, and the ID of the cluster. etcd 3.4 reports no auth revision, so there only a deletion
    /// reveals a concurrent change.
    /// </summary>
    /// <exception cref="CommandException">Users or roles keep changing, or the member cannot show the limits.</exception>
    public static async Task<(AccessState State, ulong ClusterId)> ReadAsync(EtcdClient client)
    {
        for (int attempt = 0; attempt < MaxAttempts; attempt++)
        {
            ulong revision = await ReadRevisionAsync(client).ConfigureAwait(false);
            try
            {
                (AccessState, ulong) read = await ReadOnceAsync(client).ConfigureAwait(false);
                if (revision == await ReadRevisionAsync(client).ConfigureAwait(false))
                {
                    return read;
                }
            }
            catch (EtcdException error) when (error.Kind is EtcdErrorKind.UserNotFound or EtcdErrorKind.RoleNotFound
                && attempt < MaxAttempts - 1)
            {
                // It was deleted after it had been listed.
            }
        }

        throw new CommandException(ExitCodes.Error, "users or roles keep changing while they are read; try again later");
    }

    private static async Task<(AccessState, ulong)> ReadOnceAsync(EtcdClient client)
    {
        var state = new AccessState();
        AuthUserListResponse users = await client.CallAsync((calls, options) =>
            new Auth.AuthClient(calls).UserListAsync(new AuthUserListRequest(), options), isRead: true).ConfigureAwait(false);
        await ReadEachAsync(users.Users, client.GetRolesAsync,
            (user, roles) => state.Users[user] = new(roles, StringComparer.Ordinal)).ConfigureAwait(false);

        // A role that stores a setting matters only if somebody has granted it to a user.
        HashSet<string> held = [.. state.Users.Values.SelectMany(roles => roles)];
        IReadOnlyList<string> names = await client.ListRolesAsync().ConfigureAwait(false);
        await ReadEachAsync(names.Where(role => !AccessState.IsReserved(role) || AccessState.IsTemporary(role)
            || held.Contains(role)), client.GetPermissionsAsync,
            (role, permissions) => AddRole(state, role, role == AccessState.Root ? [] : permissions)).ConfigureAwait(false);
        try
        {
            state.Limits = (await client.ListLimitsAsync().ConfigureAwait(false))
                .ToDictionary(limit => new LimitName(limit.Kind, limit.Subject.Wire), limit => limit.Max);
        }
        catch (EtcdException error) when (error.Code == StatusCode.Unimplemented)
        {
            // Go etcd has no limits, but stores those of the Quorate members beside it. A file or a plan must not omit them.
            if (names.Any(role => role.StartsWith(LimitPrefix, StringComparison.Ordinal)))
            {
                throw new CommandException(ExitCodes.Error, "this cluster has limits, which Go etcd cannot show or change. Name "
                    + $"only Quorate members in --endpoints. If none is left, delete the roles that begin with {LimitPrefix}");
            }
        }

        return (state, users.Header.ClusterId);
    }

    /// <summary>The rights of duplicates add up, and a permission of an unknown type allows nothing (spec 03 §6.2).</summary>
    private static void AddRole(AccessState state, string role, IReadOnlyList<KeyPermission> stored)
    {
        Dictionary<KeyRange, Rights> permissions = state.Roles[role] = [];
        foreach ((KeyRange range, bool mayRead, bool mayWrite) in stored.Where(each => each.MayRead || each.MayWrite))
        {
            permissions[range] = permissions.GetValueOrDefault(range)
                | (mayRead ? Rights.Read : Rights.None) | (mayWrite ? Rights.Write : Rights.None);
        }

        state.SharedStarts.UnionWith(
            stored.CountBy(each => each.Range.Key).Where(start => start.Value > 1).Select(start => (role, start.Key)));
    }

    private static Task ReadEachAsync<T>(IEnumerable<string> names, Func<string, CancellationToken, Task<T>> read,
        Action<string, T> add)
    {
        var adding = new Lock();
        var options = new ParallelOptions { MaxDegreeOfParallelism = ConcurrentCalls };
        return Parallel.ForEachAsync(names, options, async (name, cancellation) =>
        {
            T found = await read(name, cancellation).ConfigureAwait(false);
            lock (adding)
            {
                add(name, found);
            }
        });
    }

    private static async Task<ulong> ReadRevisionAsync(EtcdClient client)
    {
        try
        {
            return (await client.CallAsync((calls, options) => new Auth.AuthClient(calls)
                .AuthStatusAsync(new AuthStatusRequest(), options), isRead: true).ConfigureAwait(false)).AuthRevision;
        }
        catch (EtcdException error) when (error.Code == StatusCode.Unimplemented)
        {
            return 0;
        }
    }
}
