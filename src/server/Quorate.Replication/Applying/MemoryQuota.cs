using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Server.Replication;

namespace Quorate.Replication.Applying;

/// <summary>
/// Refuses requests that add data while this member's memory is full, or while the NOSPACE alarm for a full memory is raised.
/// That must happen before they enter the log: all members would otherwise run out of memory together while they apply them, and
/// again at every start. It is thread-safe.
/// </summary>
internal sealed class MemoryQuota(HeapPlan heap, AlarmStore alarms, AuthStore auth)
{
    /// <summary>The beginning of the names of the roles that store the limits of tenants.</summary>
    public const string LimitMarker = AuthStore.SettingPrefix + "limit:";

    public const string Remedy = "Delete keys, leases or users and compact, or give the members more memory";

    public const string Advice = $"Keys, revisions, leases and users fill the memory of a member. {Remedy}";

    /// <summary>
    /// The memory, in bytes, that the roles which store limits may take even when memory is full. It suffices for the maximum
    /// number of limits, with key prefixes of 150 bytes.
    /// </summary>
    private const long RoomForLimits = 2 << 20;

    /// <summary>
    /// The length of a bcrypt hash in base64. Changing a password takes no memory, unless the client supplies a longer hash.
    /// </summary>
    private const int HashLength = 80;

    public bool Refuses(InternalRaftRequest request) =>
        (alarms.HasNoMemory || heap.Fullness >= 1) && AddsData(request) && !IsLimitThatFits(request.AuthRoleAdd?.Name ?? "");

    private static bool IsLimit(string role) =>
        role.StartsWith(LimitMarker, StringComparison.Ordinal) || ReplacementPause.EndOf(role) is not null;

    private static bool AddsData(InternalRaftRequest request) => Quota.CostOf(request) > 0
        || request.AuthUserChangePassword?.HashedPassword.Length > HashLength
        || request is not { AuthUserAdd: null, AuthUserGrantRole: null, AuthRoleAdd: null, AuthRoleGrantPermission: null };

    /// <summary>
    /// Whether a new role only stores a tenant's limit or a pause of the spares, and fits into <see cref="RoomForLimits"/>. Such
    /// roles are accepted when memory is full, because an operator must still be able to limit the tenant that has filled it, and
    /// to pause automatic replacements.
    /// </summary>
    private bool IsLimitThatFits(string role) => IsLimit(role) && auth.View.Roles.Where(each => IsLimit(each.Key))
        .Select(each => each.Value).Append(new() { Name = ForeignText.Encode(role) }).Sum(AuthMemoryEstimate.Of) <= RoomForLimits;
}
