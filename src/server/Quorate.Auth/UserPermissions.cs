using Quorate.Mvcc;

namespace Quorate.Auth;

/// <summary>The keys that a user may read and write through all of the user's roles. It is thread-safe.</summary>
/// <remarks>
/// If each user had a merged copy of the roles, memory would grow with the number of users times that of permissions, which the
/// heap plan does not count. So users share the ranges of each role, and these decide nearly all checks. The merged copy is built
/// only for the others, and is held weakly, so that the garbage collector can always free it.
/// </remarks>
/// <param name="roles">The ranges of each role, in the order of the user's roles.</param>
internal sealed class UserPermissions(RangePermissions[] roles)
{
    private WeakReference<RangePermissions>? _merged;

    /// <summary>The ranges of all roles together. They may have to be built first.</summary>
    public RangePermissions Merged
    {
        get
        {
            if (_merged is null || !_merged.TryGetTarget(out RangePermissions? merged))
            {
                _merged = new(merged = new RangePermissions(roles.SelectMany(role => role.Roles)));
            }

            return merged;
        }
    }

    /// <inheritdoc cref="RangePermissions.MayRead"/>
    public bool MayRead(KeyRange range, bool ordersByEnd = true) => Allows(range, writes: false, ordersByEnd);

    /// <inheritdoc cref="RangePermissions.MayRead"/>
    public bool MayWrite(KeyRange range, bool ordersByEnd = true) => Allows(range, writes: true, ordersByEnd);

    private bool Allows(KeyRange range, bool writes, bool ordersByEnd)
    {
        // The decision on an empty range depends on the order of all permissions, so no single role can make it.
        if (!range.Contains(range.Start))
        {
            return IsCoveredBy(Merged);
        }

        foreach (RangePermissions role in roles)
        {
            if (IsCoveredBy(role))
            {
                return true;
            }
        }

        // Several roles can cover a range together, provided that one of them has its first key.
        return roles.Length > 1 && !range.IsSingleKey && Allows(range with { End = [] }, writes, ordersByEnd)
            && IsCoveredBy(Merged);

        bool IsCoveredBy(RangePermissions ranges) =>
            writes ? ranges.MayWrite(range, ordersByEnd) : ranges.MayRead(range, ordersByEnd);
    }
}
