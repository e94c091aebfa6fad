using Google.Protobuf.Reflection;

namespace Quorate.Protocol;

/// <summary>
/// The table of the methods of the client API, for the JSON gateway, the records and the console. A member cannot serve a method
/// that is missing here.
/// </summary>
/// <param name="Paths">Its HTTP paths (spec 01 §2); none if it cannot be called with JSON.</param>
internal sealed record RpcMethod(string FullName, RpcEffect Effect, params string[] Paths)
{
    /// <summary>All methods, by their full names.</summary>
    public static readonly IReadOnlyDictionary<string, RpcMethod> All = new RpcMethod[]
    {
        new("/etcdserverpb.KV/Range", RpcEffect.Read, "/v3/kv/range"),
        new("/etcdserverpb.KV/RangeStream", RpcEffect.Read),
        new("/etcdserverpb.KV/Put", RpcEffect.Write, "/v3/kv/put"),
        new("/etcdserverpb.KV/DeleteRange", RpcEffect.Write, "/v3/kv/deleterange"),
        new("/etcdserverpb.KV/Txn", RpcEffect.Transaction, "/v3/kv/txn"),
        new("/etcdserverpb.KV/Compact", RpcEffect.Admin, "/v3/kv/compaction"),
        new("/etcdserverpb.Watch/Watch", RpcEffect.Read, "/v3/watch") { IsLasting = true },
        new("/etcdserverpb.Lease/LeaseGrant", RpcEffect.Write, "/v3/lease/grant"),
        new("/etcdserverpb.Lease/LeaseRevoke", RpcEffect.Write, "/v3/lease/revoke", "/v3/kv/lease/revoke"),
        new("/etcdserverpb.Lease/LeaseKeepAlive", RpcEffect.Renewal, "/v3/lease/keepalive") { IsLasting = true },
        new("/etcdserverpb.Lease/LeaseTimeToLive", RpcEffect.Read, "/v3/lease/timetolive", "/v3/kv/lease/timetolive"),
        new("/etcdserverpb.Lease/LeaseLeases", RpcEffect.Read, "/v3/lease/leases", "/v3/kv/lease/leases"),
        new("/etcdserverpb.Cluster/MemberAdd", RpcEffect.Admin, "/v3/cluster/member/add"),
        new("/etcdserverpb.Cluster/MemberRemove", RpcEffect.Admin, "/v3/cluster/member/remove"),
        new("/etcdserverpb.Cluster/MemberUpdate", RpcEffect.Admin, "/v3/cluster/member/update"),
        new("/etcdserverpb.Cluster/MemberList", RpcEffect.Read, "/v3/cluster/member/list"),
        new("/etcdserverpb.Cluster/MemberPromote", RpcEffect.Admin, "/v3/cluster/member/promote"),
        new("/etcdserverpb.Maintenance/Alarm", RpcEffect.Admin, "/v3/maintenance/alarm"),
        new("/etcdserverpb.Maintenance/Status", RpcEffect.Read, "/v3/maintenance/status"),
        new("/etcdserverpb.Maintenance/Defragment", RpcEffect.Admin, "/v3/maintenance/defragment"),
        new("/etcdserverpb.Maintenance/Hash", RpcEffect.Read, "/v3/maintenance/hash"),
        new("/etcdserverpb.Maintenance/HashKV", RpcEffect.Read, "/v3/maintenance/hashkv"),
        new("/etcdserverpb.Maintenance/Snapshot", RpcEffect.Copy, "/v3/maintenance/snapshot"),
        new("/etcdserverpb.Maintenance/MoveLeader", RpcEffect.Admin, "/v3/maintenance/transfer-leadership"),
        new("/etcdserverpb.Maintenance/Downgrade", RpcEffect.Admin, "/v3/maintenance/downgrade"),
        new("/etcdserverpb.Auth/AuthEnable", RpcEffect.Admin, "/v3/auth/enable"),
        new("/etcdserverpb.Auth/AuthDisable", RpcEffect.Admin, "/v3/auth/disable"),
        new("/etcdserverpb.Auth/AuthStatus", RpcEffect.Read, "/v3/auth/status"),
        new("/etcdserverpb.Auth/Authenticate", RpcEffect.Login, "/v3/auth/authenticate"),
        new("/etcdserverpb.Auth/UserAdd", RpcEffect.Admin, "/v3/auth/user/add"),
        new("/etcdserverpb.Auth/UserGet", RpcEffect.Read, "/v3/auth/user/get"),
        new("/etcdserverpb.Auth/UserList", RpcEffect.Read, "/v3/auth/user/list"),
        new("/etcdserverpb.Auth/UserDelete", RpcEffect.Admin, "/v3/auth/user/delete"),
        new("/etcdserverpb.Auth/UserChangePassword", RpcEffect.Admin, "/v3/auth/user/changepw"),
        new("/etcdserverpb.Auth/UserGrantRole", RpcEffect.Admin, "/v3/auth/user/grant"),
        new("/etcdserverpb.Auth/UserRevokeRole", RpcEffect.Admin, "/v3/auth/user/revoke"),
        new("/etcdserverpb.Auth/RoleAdd", RpcEffect.Admin, "/v3/auth/role/add"),
        new("/etcdserverpb.Auth/RoleGet", RpcEffect.Read, "/v3/auth/role/get"),
        new("/etcdserverpb.Auth/RoleList", RpcEffect.Read, "/v3/auth/role/list"),
        new("/etcdserverpb.Auth/RoleDelete", RpcEffect.Admin, "/v3/auth/role/delete"),
        new("/etcdserverpb.Auth/RoleGrantPermission", RpcEffect.Admin, "/v3/auth/role/grant"),
        new("/etcdserverpb.Auth/RoleRevokePermission", RpcEffect.Admin, "/v3/auth/role/revoke"),
        new("/v3lockpb.Lock/Lock", RpcEffect.Write, "/v3/lock/lock") { WaitsForOthers = true },
        new("/v3lockpb.Lock/Unlock", RpcEffect.Write, "/v3/lock/unlock"),
        new("/v3electionpb.Election/Campaign", RpcEffect.Write, "/v3/election/campaign") { WaitsForOthers = true },
        new("/v3electionpb.Election/Proclaim", RpcEffect.Write, "/v3/election/proclaim"),
        new("/v3electionpb.Election/Leader", RpcEffect.Read, "/v3/election/leader"),
        new("/v3electionpb.Election/Observe", RpcEffect.Read, "/v3/election/observe") { IsLasting = true },
        new("/v3electionpb.Election/Resign", RpcEffect.Write, "/v3/election/resign"),
        new("/quoratepb.Calls/CallList", RpcEffect.Read, "/v3/calls/list"),
        new("/quoratepb.Calls/CallLoad", RpcEffect.Read, "/v3/calls/load"),
        new("/quoratepb.Calls/LockList", RpcEffect.Read, "/v3/calls/locks"),
        new("/quoratepb.Space/SpaceUsage", RpcEffect.Read, "/v3/space/usage"),
        new("/quoratepb.Limits/LimitSet", RpcEffect.Admin, "/v3/limit/set"),
        new("/quoratepb.Limits/LimitDelete", RpcEffect.Admin, "/v3/limit/delete"),
        new("/quoratepb.Limits/LimitList", RpcEffect.Read, "/v3/limit/list"),
        new("/quoratepb.Contacts/ContactList", RpcEffect.Read),

        // Spares call it every few seconds. The changes that follow from it have records of their own.
        new("/quoratepb.Contacts/SpareOffer", RpcEffect.Read),
        new("/grpc.health.v1.Health/Check", RpcEffect.Read),
        new("/grpc.health.v1.Health/List", RpcEffect.Read),
        new("/grpc.health.v1.Health/Watch", RpcEffect.Read) { IsLasting = true },
    }.ToDictionary(method => method.FullName);

    /// <summary>The files of the methods that have paths. Loading them takes time, so a starting member does not ask.</summary>
    public static FileDescriptor[] Files =>
    [
        RpcReflection.Descriptor, Locks.LockReflection.Descriptor, Elections.ElectionReflection.Descriptor,
        Tenants.LimitsReflection.Descriptor, Observing.CallsReflection.Descriptor, SpaceUse.SpaceReflection.Descriptor,
    ];

    /// <summary>Whether it is a stream that may last for days.</summary>
    public bool IsLasting { get; private init; }

    /// <summary>Whether it waits for a lock or an election.</summary>
    public bool WaitsForOthers { get; private init; }

    /// <summary>Whether calls last until the client or another call ends them.</summary>
    public bool IsEndless => IsLasting || WaitsForOthers;
}
