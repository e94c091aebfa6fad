using Quorate.Mvcc;

namespace Quorate.Auth;

/// <summary>The keys that a user may read and write through all of the user's roles. It is thread-safe.</summary>
/// <remarks>
/// If each user had a merged copy of the roles, memory would grow with the number of users times that of permissions, which the
/// heap plan does not count. So users share the ranges of each role. A check needs the merged copy only for an empty range, on
/// which the order of all permissions decides. That copy is held weakly, so that the garbage collector can always free it.
/// </remarks>
/// <param name="roles">The ranges of each role, in the order of the user's roles.</param>
internal sealed class UserPermissions(RangePermissions[] roles)
{
    private WeakReference<RangePermissions>? _merged;

    /// <summary>
    /// Whether the user may read all keys in calls that put nothing into the log. The other members of this class ignore it,
    /// because they also judge log entries.
    /// </summary>
    public bool HasBackupRole { get; init; }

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
    public bool MayRead(KeyRange range, bool ordersByEnd = true) =>
        range.Contains(range.Start) ? RangePermissions.Cover(roles, range, writes: false) : Merged.MayRead(range, ordersByEnd);

    /// <inheritdoc cref="RangePermissions.MayRead"/>
    public bool MayWrite(KeyRange range, bool ordersByEnd = true) =>
        range.Contains(range.Start) ? RangePermissions.Cover(roles, range, writes: true) : Merged.MayWrite(range, ordersByEnd);
}
