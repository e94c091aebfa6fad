using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Server.Replication;

namespace Quorate.Replication.Applying;

/// <summary>
/// Refuses requests that add data which a voter has no memory for. That must happen before they enter the log: all members would
/// otherwise exit together while they apply them, and again at every start. It is thread-safe.
/// </summary>
internal sealed class MemoryQuota(HeapPlan heap, AlarmStore alarms)
{
    public const string Remedy = "Delete keys or leases and compact, or give the members more memory";

    public const string Advice = $"Keys, revisions, leases and users fill the memory of a member. {Remedy}";

    public bool Refuses(InternalRaftRequest request) => (alarms.HasNoMemory || heap.Fullness >= 1) && AddsData(request);

    private static bool AddsData(InternalRaftRequest request) => Quota.CostOf(request) > 0
        || request is not { AuthUserAdd: null, AuthUserGrantRole: null, AuthRoleAdd: null, AuthRoleGrantPermission: null };
}
