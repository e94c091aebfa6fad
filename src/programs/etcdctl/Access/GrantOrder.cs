using System.Diagnostics;
using Google.Protobuf;
using Quorate.Client;
using Quorate.Protocol;
using Permissions = System.Collections.Generic.Dictionary<Quorate.Client.KeyRange, Quorate.Etcdctl.Access.Rights>;

namespace Quorate.Etcdctl.Access;

/// <summary>
/// Orders the grants and revocations of an import. After each one, every user has all the rights that both the old and the new
/// state give it (its floor), and none that neither gives it (its ceiling).
/// </summary>
/// <remarks>
/// Each step is checked against a model of the cluster. Grants come first, and once all are made, each user has its new rights,
/// so every revocation is safe. But a grant may have to wait for a revocation: a role cannot gain keys while it has a user who
/// is leaving it, nor gain a user while it has keys that it is losing. Such a revocation may in turn wait for a grant. If they
/// wait in a circle, the affected users get their floor through a temporary role, a bridge, which makes any revocation safe.
/// An interrupted import leaves a state between floor and ceiling, so a new plan from there keeps the bounds of the first one.
/// </remarks>
internal sealed class GrantOrder
{
    /// <summary>A chain of waiting changes takes a round for each link. Bridging it after so many bounds the time.</summary>
    private const int MaxRoundsWithoutBridges = 32;

    private readonly AccessState _now;
    private readonly Dictionary<string, Permissions> _roles;
    private readonly ILookup<string, Cohort> _cohortsByRole;
    private readonly HashSet<(string Role, ByteString Key)> _sharedStarts;
    private int _bridgeNumber;

    /// <param name="changes">All differences. The steps assume that users and roles were added, and users deleted.</param>
    public GrantOrder(AccessState now, AccessState target, IReadOnlyList<AccessChange> changes)
    {
        _now = now;
        _roles = now.Roles.Keys.Union(target.Roles.Keys).Union([AccessState.Root])
            .ToDictionary(role => role, role => new Permissions(PermissionsOf(now, role)));
        _sharedStarts = [.. now.SharedStarts, .. target.Roles.SelectMany(role => role.Value.Keys.Union(_roles[role.Key].Keys)
            .CountBy(range => (role.Key, range.Key)).Where(start => start.Value > 1).Select(start => start.Key))];
        Cohort[] cohorts = [.. target.Users.Keys.GroupBy(user => (Signature(now, user), Signature(target, user)))
            .Select(users => new Cohort([.. users], now, target))];
        _cohortsByRole = cohorts.SelectMany(cohort => cohort.Held.Union(cohort.Wanted), (cohort, role) => (role, cohort))
            .ToLookup(each => each.role, each => each.cohort);

        Move[] moves = [.. changes.OfType<AccessChange.Permission>().SelectMany(MovesOf), .. cohorts.SelectMany(MovesOf)];
        List<Move> grants = [.. moves.Where(move => move.IsGrant)], revocations = [.. moves.Where(move => !move.IsGrant)];
        for (int round = 1; grants.Count > 0; round++)
        {
            HashSet<Cohort> needy = [];
            int made = grants.RemoveAll(move => TryMake(move, needy));
            HashSet<string> waiting = [.. grants.Select(move => move.Role)];
            made += revocations.RemoveAll(move => waiting.Contains(move.Role) && TryMake(move, needy));
            if (made == 0 && needy.Count == 0)
            {
                throw new UnreachableException("a grant waits, but for no user's sake");
            }

            if (made == 0 || round % MaxRoundsWithoutBridges == 0)
            {
                Array.ForEach(Array.FindAll(cohorts, needy.Contains), Bridge);
            }
        }

        revocations.ForEach(Make);
    }

    public List<AccessChange> Steps { get; } = [];

    /// <summary>The temporary roles that the steps add. They can be deleted after the last step.</summary>
    public List<string> Bridges { get; } = [];

    private static Permissions PermissionsOf(AccessState state, string role) =>
        role == AccessState.Root ? new() { [KeyRange.All] = Rights.ReadWrite } : state.Roles.GetValueOrDefault(role) ?? [];

    private static IEnumerable<string> RolesOf(AccessState state, string user) => state.Users.GetValueOrDefault(user) ?? [];

    private static string Signature(AccessState state, string user) =>
        string.Concat(RolesOf(state, user).Select(role => $"{role.Length}:{role}"));

    private static IEnumerable<Move> MovesOf(Cohort cohort) =>
    [
        .. cohort.Wanted.Except(cohort.Held).Select(role => new Move(role, IsGrant: true, cohort)),
        .. cohort.Held.Except(cohort.Wanted).Select(role => new Move(role, IsGrant: false, cohort)),
    ];

    /// <summary>
    /// A grant replaces only the first of the permissions that begin at one key, in an order that can change with each grant
    /// (spec 03 §6.2). For any other, it adds a duplicate, so a right is taken from those by revoking and granting anew.
    /// </summary>
    private IEnumerable<Move> MovesOf(AccessChange.Permission change)
    {
        AccessChange.Permission[] calls = change is { Lost: not Rights.None, After: not Rights.None }
            && _sharedStarts.Contains((change.RoleName, change.Range.Key))
            ? [change with { After = Rights.None }, change with { Before = Rights.None }] : [change];
        return calls.Select(call => new Move(call.RoleName, IsGrant: call.After != Rights.None, Permission: call));
    }

    /// <param name="needy">Receives the users who would fall below their floor.</param>
    private bool TryMake(Move move, HashSet<Cohort> needy)
    {
        Permissions role = _roles[move.Role];
        Cohort[] losers;
        if (move.Permission is { } change)
        {
            // A user who keeps the role may have all that the role will allow.
            Cohort[] holders = [.. _cohortsByRole[move.Role].Where(cohort => cohort.Held.Contains(move.Role))];
            RightSet gained = new([new(change.Range, change.Gained)]), lost = new([new(change.Range, change.Lost)]);
            if (role.GetValueOrDefault(change.Range) != change.Before
                || holders.Any(cohort => !cohort.Wanted.Contains(move.Role) && !cohort.Ceiling.Covers(gained)))
            {
                return false;
            }

            losers = lost.IsEmpty ? [] : Array.FindAll(holders, cohort => Needs(cohort, lost, cohort.Held
                .SelectMany(name => _roles[name].Where(each => name != move.Role || each.Key != change.Range))
                .Where(each => KeyRanges.Overlap(each.Key.Key, each.Key.End, change.Range.Key, change.Range.End))));
        }
        else
        {
            Cohort cohort = move.Cohort!;
            var rights = new RightSet(role);
            if (move.IsGrant && !cohort.Ceiling.Covers(rights))
            {
                return false;
            }

            losers = !move.IsGrant
                && Needs(cohort, rights, cohort.Held.Where(name => name != move.Role).SelectMany(name => _roles[name]))
                ? [cohort] : [];
        }

        needy.UnionWith(losers);
        if (losers.Length == 0)
        {
            Make(move);
        }

        return losers.Length == 0;
    }

    /// <summary>Whether users would fall below their floor if they lost some rights, and kept only some permissions.</summary>
    private static bool Needs(Cohort cohort, RightSet lost, IEnumerable<KeyValuePair<KeyRange, Rights>> kept) =>
        !cohort.IsBridged && lost.Intersect(cohort.Floor) is { IsEmpty: false } needed && !new RightSet(kept).Covers(needed);

    private void Make(Move move)
    {
        if (move.Permission is { } change)
        {
            _roles[move.Role][change.Range] = change.After;
            Steps.Add(change);
            return;
        }

        _ = move.IsGrant ? move.Cohort!.Held.Add(move.Role) : move.Cohort!.Held.Remove(move.Role);
        Steps.AddRange(move.Cohort.Users.Select(user => new AccessChange.Membership(user, move.Role, move.IsGrant)));
    }

    private void Bridge(Cohort cohort)
    {
        // The bridges of an interrupted import may still carry users.
        string name;
        do
        {
            name = $"{AccessState.TemporaryPrefix}bridge:{++_bridgeNumber}";
        }
        while (_now.Roles.ContainsKey(name));

        Bridges.Add(name);
        Steps.Add(new AccessChange.Role(name, Exists: true));
        Steps.AddRange(cohort.Floor.ToPermissions()
            .Select(each => new AccessChange.Permission(name, each.Key, Rights.None, each.Value)));
        Steps.AddRange(cohort.Users.Select(user => new AccessChange.Membership(user, name, IsGranted: true)));
        cohort.IsBridged = true;
    }

    /// <summary>Either the users of a cohort join or leave a role, or one permission of the role changes.</summary>
    /// <param name="IsGrant">False for leaving and for revoking a permission; true also for replacing one.</param>
    private sealed record Move(string Role, bool IsGrant, Cohort? Cohort = null, AccessChange.Permission? Permission = null);

    /// <summary>Users who have the same roles in the old state, and also in the new one. They move together.</summary>
    private sealed class Cohort(string[] users, AccessState now, AccessState target)
    {
        public string[] Users => users;

        /// <summary>Their roles after the steps so far, apart from their bridge.</summary>
        public SortedSet<string> Held { get; } = new(RolesOf(now, users[0]), StringComparer.Ordinal);

        public SortedSet<string> Wanted => target.Users[users[0]];

        public bool IsBridged { get; set; }

        public RightSet Floor => field ??= new RightSet(In(now)).Intersect(new(In(target)));

        public RightSet Ceiling => field ??= new(In(now).Concat(In(target)));

        private IEnumerable<KeyValuePair<KeyRange, Rights>> In(AccessState state) =>
            RolesOf(state, users[0]).SelectMany(role => PermissionsOf(state, role));
    }
}
