using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Mvcc;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Applying;

/// <summary>
/// Refuses requests that add data while the memory of a quorum is full, or while the NOSPACE alarm for a full memory is raised.
/// That must happen before they enter the log: all members would otherwise run out of memory together while they apply them, and
/// again at every start. It is thread-safe.
/// </summary>
internal sealed class MemoryQuota(HeapPlan heap, Keyspace keyspace, AlarmStore alarms, AuthStore auth)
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

    /// <summary>The memory that the pending changes of users and roles may add.</summary>
    private long _claimed;

    public static bool AddsToAccounts(InternalRaftRequest request) =>
        request is not { AuthUserAdd: null, AuthUserGrantRole: null, AuthRoleAdd: null, AuthRoleGrantPermission: null }
        || request.AuthUserChangePassword?.HashedPassword.Length > HashLength;

    /// <summary>
    /// Whether a quorum seems to have no room. An index that is not packed yet says nothing about the size of the others', so it
    /// counts only if this member has no room left itself.
    /// </summary>
    public bool IsFull => heap.IsFull && (keyspace.Packer.IsPacked || heap.DataBytes >= heap.DataLimit);

    public bool Refuses(InternalRaftRequest request) => (alarms.HasNoMemory || IsFull) && AddsData(request);

    /// <summary>
    /// Counts a request that <see cref="AddsToAccounts"/> until the result is disposed. It throws if the requests that are
    /// already pending could fill the memory. Keys and leases need no such claim, because the alarm stops those that are queued,
    /// but etcd applies changes of users and roles regardless of alarms.
    /// </summary>
    public IDisposable Claim(InternalRaftRequest request)
    {
        long bytes = AuthMemoryEstimate.MostPerByte * request.CalculateSize();
        var claim = new PendingChange(this, bytes);
        if (heap.DataBytes + Interlocked.Add(ref _claimed, bytes) - bytes >= heap.QuorumLimit && AddsData(request))
        {
            claim.Dispose();
            throw EtcdErrors.NoSpace.With(Advice);
        }

        return claim;
    }

    private static bool IsLimit(string role) =>
        role.StartsWith(LimitMarker, StringComparison.Ordinal) || ReplacementPause.EndOf(role) is not null;

    private bool AddsData(InternalRaftRequest request) =>
        Quota.CostOf(request) > 0 || (AddsToAccounts(request) && !IsLimitThatFits(request.AuthRoleAdd?.Name ?? ""));

    /// <summary>
    /// Whether a new role only stores a tenant's limit or a pause of the spares, and fits into <see cref="RoomForLimits"/>. Such
    /// roles are accepted when memory is full, because an operator must still be able to limit the tenant that has filled it, and
    /// to pause automatic replacements.
    /// </summary>
    private bool IsLimitThatFits(string role) => IsLimit(role) && auth.View.Roles.Where(each => IsLimit(each.Key))
        .Select(each => each.Value).Append(new() { Name = ForeignText.Encode(role) }).Sum(AuthMemoryEstimate.Of) <= RoomForLimits;

    private sealed class PendingChange(MemoryQuota quota, long bytes) : IDisposable
    {
        public void Dispose() => Interlocked.Add(ref quota._claimed, -bytes);
    }
}
