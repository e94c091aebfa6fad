using Google.Protobuf.Reflection;

namespace Quorate.Protocol;

/// <summary>
/// A method of the client API, with the properties that admission checks, the JSON gateway, call recording and the console need.
/// A member cannot serve a method that is missing from <c>All</c>.
/// </summary>
/// <param name="Paths">Its HTTP paths (spec 01 §2); none if it cannot be called with JSON.</param>
internal sealed record RpcMethod(string FullName, RpcEffect Effect, RpcRight Right, params string[] Paths)
{
    /// <summary>All methods, by their full names.</summary>
    public static readonly IReadOnlyDictionary<string, RpcMethod> All = new RpcMethod[]
    {
        new("/etcdserverpb.KV/Range", RpcEffect.Read, RpcRight.PerRequest, "/v3/kv/range"),
        new("/etcdserverpb.KV/RangeStream", RpcEffect.Read, RpcRight.PerRequest),
        new("/etcdserverpb.KV/Put", RpcEffect.Write, RpcRight.PerRequest, "/v3/kv/put"),
        new("/etcdserverpb.KV/DeleteRange", RpcEffect.Write, RpcRight.PerRequest, "/v3/kv/deleterange"),
        new("/etcdserverpb.KV/Txn", RpcEffect.Transaction, RpcRight.PerRequest, "/v3/kv/txn"),
        new("/etcdserverpb.KV/Compact", RpcEffect.Admin, RpcRight.Maintainer, "/v3/kv/compaction"),
        new("/etcdserverpb.Watch/Watch", RpcEffect.Read, RpcRight.PerRequest, "/v3/watch") { IsLongLivedStream = true },
        new("/etcdserverpb.Lease/LeaseGrant", RpcEffect.Write, RpcRight.Login, "/v3/lease/grant"),
        new("/etcdserverpb.Lease/LeaseRevoke", RpcEffect.Write, RpcRight.Login, "/v3/lease/revoke", "/v3/kv/lease/revoke"),
        new("/etcdserverpb.Lease/LeaseKeepAlive", RpcEffect.Renewal, RpcRight.PerRequest, "/v3/lease/keepalive")
        {
            IsLongLivedStream = true,
        },
        new("/etcdserverpb.Lease/LeaseTimeToLive", RpcEffect.Read, RpcRight.Login,
            "/v3/lease/timetolive", "/v3/kv/lease/timetolive"),
        new("/etcdserverpb.Lease/LeaseLeases", RpcEffect.Read, RpcRight.Login, "/v3/lease/leases", "/v3/kv/lease/leases"),
        new("/etcdserverpb.Cluster/MemberAdd", RpcEffect.Admin, RpcRight.Root, "/v3/cluster/member/add"),
        new("/etcdserverpb.Cluster/MemberRemove", RpcEffect.Admin, RpcRight.Root, "/v3/cluster/member/remove"),
        new("/etcdserverpb.Cluster/MemberUpdate", RpcEffect.Admin, RpcRight.Root, "/v3/cluster/member/update"),
        new("/etcdserverpb.Cluster/MemberList", RpcEffect.Read, RpcRight.Login, "/v3/cluster/member/list") { Inspects = true },
        new("/etcdserverpb.Cluster/MemberPromote", RpcEffect.Admin, RpcRight.Root, "/v3/cluster/member/promote"),
        new("/etcdserverpb.Maintenance/Alarm", RpcEffect.Admin, RpcRight.Login, "/v3/maintenance/alarm"),
        new("/etcdserverpb.Maintenance/Status", RpcEffect.Read, RpcRight.Login, "/v3/maintenance/status") { Inspects = true },
        new("/etcdserverpb.Maintenance/Defragment", RpcEffect.Admin, RpcRight.Maintainer, "/v3/maintenance/defragment"),
        new("/etcdserverpb.Maintenance/Hash", RpcEffect.Read, RpcRight.BackupOrMaintainer, "/v3/maintenance/hash"),
        new("/etcdserverpb.Maintenance/HashKV", RpcEffect.Read, RpcRight.BackupOrMaintainer, "/v3/maintenance/hashkv")
        {
            Inspects = true,
        },
        new("/etcdserverpb.Maintenance/Snapshot", RpcEffect.Copy, RpcRight.Backup, "/v3/maintenance/snapshot"),
        new("/etcdserverpb.Maintenance/MoveLeader", RpcEffect.Admin, RpcRight.Maintainer, "/v3/maintenance/transfer-leadership"),
        new("/etcdserverpb.Maintenance/Downgrade", RpcEffect.Admin, RpcRight.Root, "/v3/maintenance/downgrade"),
        new("/etcdserverpb.Auth/AuthEnable", RpcEffect.Admin, RpcRight.PerRequest, "/v3/auth/enable"),
        new("/etcdserverpb.Auth/AuthDisable", RpcEffect.Admin, RpcRight.PerRequest, "/v3/auth/disable"),
        new("/etcdserverpb.Auth/AuthStatus", RpcEffect.Read, RpcRight.Anyone, "/v3/auth/status"),
        new("/etcdserverpb.Auth/Authenticate", RpcEffect.Login, RpcRight.Anyone, "/v3/auth/authenticate"),
        new("/etcdserverpb.Auth/UserAdd", RpcEffect.Admin, RpcRight.PerRequest, "/v3/auth/user/add"),
        new("/etcdserverpb.Auth/UserGet", RpcEffect.Read, RpcRight.PerRequest, "/v3/auth/user/get"),
        new("/etcdserverpb.Auth/UserList", RpcEffect.Read, RpcRight.PerRequest, "/v3/auth/user/list"),
        new("/etcdserverpb.Auth/UserDelete", RpcEffect.Admin, RpcRight.PerRequest, "/v3/auth/user/delete"),
        new("/etcdserverpb.Auth/UserChangePassword", RpcEffect.Admin, RpcRight.PerRequest, "/v3/auth/user/changepw"),
        new("/etcdserverpb.Auth/UserGrantRole", RpcEffect.Admin, RpcRight.PerRequest, "/v3/auth/user/grant"),
        new("/etcdserverpb.Auth/UserRevokeRole", RpcEffect.Admin, RpcRight.PerRequest, "/v3/auth/user/revoke"),
        new("/etcdserverpb.Auth/RoleAdd", RpcEffect.Admin, RpcRight.PerRequest, "/v3/auth/role/add"),
        new("/etcdserverpb.Auth/RoleGet", RpcEffect.Read, RpcRight.PerRequest, "/v3/auth/role/get"),
        new("/etcdserverpb.Auth/RoleList", RpcEffect.Read, RpcRight.PerRequest, "/v3/auth/role/list"),
        new("/etcdserverpb.Auth/RoleDelete", RpcEffect.Admin, RpcRight.PerRequest, "/v3/auth/role/delete"),
        new("/etcdserverpb.Auth/RoleGrantPermission", RpcEffect.Admin, RpcRight.PerRequest, "/v3/auth/role/grant"),
        new("/etcdserverpb.Auth/RoleRevokePermission", RpcEffect.Admin, RpcRight.PerRequest, "/v3/auth/role/revoke"),
        new("/v3lockpb.Lock/Lock", RpcEffect.Write, RpcRight.PerRequest, "/v3/lock/lock") { WaitsForOthers = true },
        new("/v3lockpb.Lock/Unlock", RpcEffect.Write, RpcRight.PerRequest, "/v3/lock/unlock"),
        new("/v3electionpb.Election/Campaign", RpcEffect.Write, RpcRight.PerRequest, "/v3/election/campaign")
        {
            WaitsForOthers = true,
        },
        new("/v3electionpb.Election/Proclaim", RpcEffect.Write, RpcRight.PerRequest, "/v3/election/proclaim"),
        new("/v3electionpb.Election/Leader", RpcEffect.Read, RpcRight.PerRequest, "/v3/election/leader"),
        new("/v3electionpb.Election/Observe", RpcEffect.Read, RpcRight.PerRequest, "/v3/election/observe")
        {
            IsLongLivedStream = true,
        },
        new("/v3electionpb.Election/Resign", RpcEffect.Write, RpcRight.PerRequest, "/v3/election/resign"),
        new("/quoratepb.Calls/CallList", RpcEffect.Read, RpcRight.User, "/v3/calls/list") { Inspects = true },
        new("/quoratepb.Calls/CallLoad", RpcEffect.Read, RpcRight.User, "/v3/calls/load") { Inspects = true },
        new("/quoratepb.Calls/LockList", RpcEffect.Read, RpcRight.User, "/v3/calls/locks"),
        new("/quoratepb.Documents/DocumentGet", RpcEffect.Read, RpcRight.PerRequest) { Inspects = true },
        new("/quoratepb.Space/SpaceUsage", RpcEffect.Read, RpcRight.User, "/v3/space/usage"),
        new("/quoratepb.Limits/LimitSet", RpcEffect.Admin, RpcRight.Root, "/v3/limit/set") { CatchesUp = true },
        new("/quoratepb.Limits/LimitDelete", RpcEffect.Admin, RpcRight.Root, "/v3/limit/delete") { CatchesUp = true },
        new("/quoratepb.Limits/LimitList", RpcEffect.Read, RpcRight.User, "/v3/limit/list") { CatchesUp = true },
        new("/quoratepb.Contacts/ContactList", RpcEffect.Read, RpcRight.Login),

        // SpareOffer counts as a read, so that it is not audited: spares (standby processes that can replace a voter) call it
        // every few seconds, and the changes of membership that follow from it are recorded by themselves.
        new("/quoratepb.Contacts/SpareOffer", RpcEffect.Read, RpcRight.Root),
        new("/quoratepb.Contacts/Drain", RpcEffect.Admin, RpcRight.Root),
        new("/grpc.health.v1.Health/Check", RpcEffect.Read, RpcRight.Anyone) { Inspects = true },
        new("/grpc.health.v1.Health/List", RpcEffect.Read, RpcRight.Anyone) { Inspects = true },
        new("/grpc.health.v1.Health/Watch", RpcEffect.Read, RpcRight.Anyone) { IsLongLivedStream = true, Inspects = true },
    }.ToDictionary(method => method.FullName);

    /// <summary>
    /// The protobuf descriptors of the methods that have HTTP paths. Loading them takes time, so a member does not read this
    /// property during its start.
    /// </summary>
    public static FileDescriptor[] Files =>
    [
        RpcReflection.Descriptor, Locks.LockReflection.Descriptor, Elections.ElectionReflection.Descriptor,
        Tenants.LimitsReflection.Descriptor, Observing.CallsReflection.Descriptor, SpaceUse.SpaceReflection.Descriptor,
    ];

    /// <summary>
    /// Whether operators use the method to inspect a member. A member whose data has diverged serves only these methods.
    /// </summary>
    public bool Inspects { get; private init; }

    /// <summary>
    /// Whether the member first waits until it has applied all acknowledged writes, as for a linearizable read, before it checks
    /// the caller and runs the handler.
    /// </summary>
    public bool CatchesUp { get; private init; }

    /// <summary>Whether the method's handler may read the key index itself.</summary>
    public bool UsesKeys => FullName.Split('/') is [_, "etcdserverpb.KV" or "v3lockpb.Lock" or "v3electionpb.Election", _]
        or [.., "HashKV" or "SpaceUsage" or "LockList" or "LimitList" or "CallLoad"];

    /// <summary>Whether the method is a stream that may last for days.</summary>
    public bool IsLongLivedStream { get; private init; }

    /// <summary>Whether a call waits until it gets a lock or wins an election.</summary>
    public bool WaitsForOthers { get; private init; }

    /// <summary>
    /// Whether a call can last indefinitely, because it is a long-lived stream or waits for a lock or an election.
    /// </summary>
    public bool IsLongLived => IsLongLivedStream || WaitsForOthers;
}
