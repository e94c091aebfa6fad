using Quorate.Client;

namespace Quorate.Etcdctl.Access;

/// <summary>The differences between two states of access, and the calls that lead from one to the other.</summary>
internal sealed class AccessPlan
{
    public AccessPlan(AccessState now, AccessState target)
    {
        Changes = [.. RoleChanges(now, target), .. UserChanges(now, target), .. LimitChanges(now, target)];
        var order = new GrantOrder(now, target, Changes);
        Bridges = order.Bridges.Count;

        // Users are deleted first, so that they need no bridges. New limits are set before anybody gets access, and old ones end
        // after all have lost it, as far as there is room for both.
        ILookup<Stage, AccessChange> stages = Changes.ToLookup(StageOf);
        AccessChange[] ended = [.. stages[Stage.EndLimits]];
        int excess = Math.Max(0, (target.Limits?.Count ?? 0) + ended.Length - AccessTarget.MaxLimits);
        Steps =
        [
            .. stages[Stage.DeleteUsers],
            .. stages[Stage.Create],
            .. ended.Take(excess),
            .. stages[Stage.SetLimits],
            .. order.Steps,
            .. order.Bridges.Select(bridge => new AccessChange.Role(bridge, Exists: false)),
            .. ended.Skip(excess),
            .. stages[Stage.DeleteRoles],
        ];
    }

    private enum Stage
    {
        DeleteUsers,
        Create,
        SetLimits,

        /// <summary>The changes that <see cref="GrantOrder"/> turns into steps.</summary>
        GrantAndRevoke,
        EndLimits,
        DeleteRoles,
    }

    /// <summary>The differences, sorted for a reader.</summary>
    public IReadOnlyList<AccessChange> Changes { get; }

    /// <summary>The calls, in the order that <see cref="GrantOrder"/> promises.</summary>
    public IReadOnlyList<AccessChange> Steps { get; }

    /// <summary>The number of temporary roles that the steps add and delete.</summary>
    public int Bridges { get; }

    private static Stage StageOf(AccessChange change) => change switch
    {
        AccessChange.User user => user.Exists ? Stage.Create : Stage.DeleteUsers,
        AccessChange.Role role => role.Exists ? Stage.Create : Stage.DeleteRoles,
        AccessChange.Limit limit => limit.After is null ? Stage.EndLimits : Stage.SetLimits,
        AccessChange.Membership or AccessChange.Permission => Stage.GrantAndRevoke,
    };

    private static IEnumerable<AccessChange> RoleChanges(AccessState now, AccessState target)
    {
        foreach (string role in now.Roles.Keys.Union(target.Roles.Keys).Order(StringComparer.Ordinal))
        {
            Dictionary<KeyRange, Rights>? before = now.Roles.GetValueOrDefault(role);
            Dictionary<KeyRange, Rights>? after = target.Roles.GetValueOrDefault(role);
            if (before is null || after is null)
            {
                yield return new AccessChange.Role(role, Exists: after is not null);
            }

            before ??= [];
            foreach (KeyRange range in after is null ? [] : AccessState.Sort(before.Keys.Union(after.Keys)))
            {
                if (before.GetValueOrDefault(range) != after!.GetValueOrDefault(range))
                {
                    yield return new AccessChange.Permission(role, range, before.GetValueOrDefault(range),
                        after!.GetValueOrDefault(range));
                }
            }
        }
    }

    private static IEnumerable<AccessChange> UserChanges(AccessState now, AccessState target)
    {
        foreach (string user in now.Users.Keys.Union(target.Users.Keys).Order(StringComparer.Ordinal))
        {
            SortedSet<string>? before = now.Users.GetValueOrDefault(user), after = target.Users.GetValueOrDefault(user);
            if (before is null || after is null)
            {
                yield return new AccessChange.User(user, Exists: after is not null) { Roles = before ?? [] };
            }

            before ??= [];
            foreach (string role in after is null ? [] : after.Except(before).Concat(before.Except(after)))
            {
                yield return new AccessChange.Membership(user, role, IsGranted: after!.Contains(role));
            }
        }
    }

    private static IEnumerable<AccessChange> LimitChanges(AccessState now, AccessState target)
    {
        Dictionary<LimitName, long> before = now.Limits ?? [], after = target.Limits ?? [];
        return AccessState.Sort(before.Keys.Union(after.Keys))
            .Select(name => new AccessChange.Limit(name, MaxOf(before, name), MaxOf(after, name)))
            .Where(limit => limit.Before != limit.After);

        static long? MaxOf(Dictionary<LimitName, long> limits, LimitName name) =>
            limits.TryGetValue(name, out long max) ? max : null;
    }
}
