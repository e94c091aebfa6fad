using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Locks;

namespace Quorate.EndToEnd.Tests.Api;

/// <summary>
/// One request for every gRPC method, with the permission that the request needs. No request changes state that another request
/// depends on: all keys begin with "k", and the Lease and Cluster requests name IDs that do not exist.
/// </summary>
internal static class RightsTable
{
    /// <summary>All lock and campaign requests share this lease, so that they do not block each other.</summary>
    public const long Lease = 0x1000;

    private static readonly ByteString s_key = ByteString.CopyFromUtf8("k");
    private static readonly ByteString s_election = ByteString.CopyFromUtf8("kk");
    private static readonly ByteString s_entry = ByteString.CopyFromUtf8("k/1000");

    private static readonly string s_file = Convert.ToBase64String("""{"kvs":[{"key":"aw==","value":"dg=="}]}"""u8);

    private static readonly TxnRequest s_comparison = new() { Compare = { new Compare { Key = s_key, Version = 1 } } };

    private static readonly LeaderKey s_leader = new() { Name = s_key, Key = s_entry, Rev = 1 };

    /// <summary>The AuthDisable request. It must be sent last, because nothing is denied once auth is disabled.</summary>
    public static (string Method, IMessage Request, Right Right) Last { get; } =
        ("etcdserverpb.Auth/AuthDisable", new AuthDisableRequest(), Right.Root);

    public static IReadOnlyList<(string Method, IMessage Request, Right Right)> Rows { get; } =
    [
        ("etcdserverpb.KV/Range", new RangeRequest { Key = s_key }, Right.KeysOrBackup),
        ("etcdserverpb.KV/RangeStream", new RangeRequest { Key = s_key }, Right.KeysOrBackup),
        ("etcdserverpb.KV/Put", new PutRequest { Key = s_key, PrevKv = true }, Right.Keys),
        ("etcdserverpb.KV/DeleteRange", new DeleteRangeRequest { Key = s_key, PrevKv = true }, Right.Keys),
        ("etcdserverpb.KV/Txn",
            new TxnRequest { Success = { new RequestOp { RequestRange = new RangeRequest { Key = s_key } } } },
            Right.KeysOrBackup),

        // A nested transaction goes through the log even if it only reads, and no reserved role counts there.
        ("etcdserverpb.KV/Txn", new TxnRequest { Success = { new RequestOp { RequestTxn = s_comparison } } }, Right.Keys),
        ("etcdserverpb.KV/Txn", new TxnRequest { Failure = { new RequestOp { RequestPut = new PutRequest { Key = s_key } } } },
            Right.Keys),
        ("etcdserverpb.KV/Txn", new TxnRequest(), Right.None),
        ("etcdserverpb.KV/Compact", new CompactionRequest { Revision = 1_000_000 }, Right.RootOrMaintainer),
        ("etcdserverpb.Watch/Watch", new WatchRequest { CreateRequest = new WatchCreateRequest { Key = s_key } },
            Right.KeysOrBackup),
        ("etcdserverpb.Lease/LeaseGrant", new LeaseGrantRequest { TTL = 1 }, Right.Login),
        ("etcdserverpb.Lease/LeaseRevoke", new LeaseRevokeRequest { ID = 77 }, Right.Login),
        ("etcdserverpb.Lease/LeaseKeepAlive", new LeaseKeepAliveRequest { ID = 77 }, Right.Login),
        ("etcdserverpb.Lease/LeaseTimeToLive", new LeaseTimeToLiveRequest { ID = 77, Keys = true }, Right.Login),
        ("etcdserverpb.Lease/LeaseLeases", new LeaseLeasesRequest(), Right.Login),
        ("etcdserverpb.Cluster/MemberList", new MemberListRequest { Linearizable = true }, Right.Login),
        ("etcdserverpb.Cluster/MemberAdd", new MemberAddRequest { PeerURLs = { "http://127.0.0.1:9" }, IsLearner = true },
            Right.Root),
        ("etcdserverpb.Cluster/MemberRemove", new MemberRemoveRequest { ID = 77 }, Right.Root),
        ("etcdserverpb.Cluster/MemberUpdate", new MemberUpdateRequest { ID = 77, PeerURLs = { "http://127.0.0.1:9" } },
            Right.Root),
        ("etcdserverpb.Cluster/MemberPromote", new MemberPromoteRequest { ID = 77 }, Right.Root),
        ("etcdserverpb.Maintenance/Alarm", new AlarmRequest(), Right.Login),
        ("etcdserverpb.Maintenance/Alarm", new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Deactivate },
            Right.RootOrMaintainer),
        ("etcdserverpb.Maintenance/Alarm", new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate }, Right.Root),
        ("etcdserverpb.Maintenance/Status", new StatusRequest(), Right.Login),
        ("etcdserverpb.Maintenance/Defragment", new DefragmentRequest(), Right.RootOrMaintainer),
        ("etcdserverpb.Maintenance/Hash", new HashRequest(), Right.RootOrBackupOrMaintainer),
        ("etcdserverpb.Maintenance/HashKV", new HashKVRequest(), Right.RootOrBackupOrMaintainer),
        ("etcdserverpb.Maintenance/Snapshot", new SnapshotRequest(), Right.RootOrBackup),
        ("etcdserverpb.Maintenance/MoveLeader", new MoveLeaderRequest { TargetID = 77 }, Right.RootOrMaintainer),
        ("etcdserverpb.Maintenance/Downgrade", new DowngradeRequest { Version = "3.0" }, Right.Root),
        ("etcdserverpb.Auth/AuthEnable", new AuthEnableRequest(), Right.Root),
        ("etcdserverpb.Auth/AuthStatus", new AuthStatusRequest(), Right.None),
        ("etcdserverpb.Auth/Authenticate", new AuthenticateRequest { Name = "root", Password = "p" }, Right.None),
        ("etcdserverpb.Auth/UserAdd", new AuthUserAddRequest { Name = "root", Password = "p" }, Right.Root),
        ("etcdserverpb.Auth/UserGet", new AuthUserGetRequest { Name = "root" }, Right.RootOrObserver),
        ("etcdserverpb.Auth/UserList", new AuthUserListRequest(), Right.RootOrObserver),
        ("etcdserverpb.Auth/UserDelete", new AuthUserDeleteRequest { Name = "nobody" }, Right.Root),
        ("etcdserverpb.Auth/UserChangePassword", new AuthUserChangePasswordRequest { Name = "nobody", Password = "p" },
            Right.Root),
        ("etcdserverpb.Auth/UserGrantRole", new AuthUserGrantRoleRequest { User = "nobody", Role = "root" }, Right.Root),
        ("etcdserverpb.Auth/UserRevokeRole", new AuthUserRevokeRoleRequest { Name = "nobody", Role = "root" }, Right.Root),
        ("etcdserverpb.Auth/RoleAdd", new AuthRoleAddRequest { Name = "keys" }, Right.Root),
        ("etcdserverpb.Auth/RoleGet", new AuthRoleGetRequest { Role = "none" }, Right.RootOrObserver),
        ("etcdserverpb.Auth/RoleList", new AuthRoleListRequest(), Right.RootOrObserver),
        ("etcdserverpb.Auth/RoleDelete", new AuthRoleDeleteRequest { Role = "none" }, Right.Root),
        ("etcdserverpb.Auth/RoleGrantPermission",
            new AuthRoleGrantPermissionRequest { Name = "none", Perm = new Permission { Key = s_key } }, Right.Root),
        ("etcdserverpb.Auth/RoleRevokePermission", new AuthRoleRevokePermissionRequest { Role = "none", Key = s_key },
            Right.Root),
        ("v3lockpb.Lock/Lock", new LockRequest { Name = s_key, Lease = Lease }, Right.Keys),
        ("v3lockpb.Lock/Unlock", new UnlockRequest { Key = s_entry }, Right.Keys),
        ("v3electionpb.Election/Campaign", new CampaignRequest { Name = s_election, Lease = Lease }, Right.Keys),
        ("v3electionpb.Election/Proclaim", new ProclaimRequest { Leader = s_leader }, Right.Keys),
        ("v3electionpb.Election/Leader", new LeaderRequest { Name = s_key }, Right.KeysOrBackup),
        ("v3electionpb.Election/Observe", new LeaderRequest { Name = s_election }, Right.KeysOrBackup),
        ("v3electionpb.Election/Resign", new ResignRequest { Leader = s_leader }, Right.Keys),
        ("grpc.health.v1.Health/Check", new Empty(), Right.None),
        ("grpc.health.v1.Health/List", new Empty(), Right.None),
        ("grpc.health.v1.Health/Watch", new Empty(), Right.None),
        ("quoratepb.Calls/CallList", new Empty(), Right.User),
        ("quoratepb.Calls/CallLoad", new Empty(), Right.User),
        ("quoratepb.Calls/LockList", new Empty(), Right.User),
        ("quoratepb.Documents/DocumentGet", new Empty(), Right.User),
        ("quoratepb.Space/SpaceUsage", new Empty(), Right.KeysOrObserver),
        ("quoratepb.Limits/LimitSet", new Empty(), Right.Root),
        ("quoratepb.Limits/LimitDelete", new Empty(), Right.Root),
        ("quoratepb.Limits/LimitList", new Empty(), Right.User),
        ("quoratepb.Contacts/ContactList", new Empty(), Right.Login),
        ("quoratepb.Contacts/SpareOffer", new Empty(), Right.Root),
        ("quoratepb.Contacts/Drain", new Empty(), Right.Root),
    ];

    /// <summary>The console's routes below /quorate/. Those without a body are read with GET. "aw==" is the key "k".</summary>
    public static IReadOnlyList<(string Path, string? Body, Right Right)> ConsoleRows { get; } =
    [
        ("load", null, Right.User),
        ("revisions", null, Right.User),
        ("console/session", "{}", Right.None),
        ("console/sizes", """{"prefix":"aw==","separator":"/"}""", Right.KeysOrObserver),
        ("console/relay", """{"path":"/v3/maintenance/hash","member":"{id}","request":"{}"}""", Right.RootOrBackupOrMaintainer),
        ("console/members", "{}", Right.Login),
        ("console/members/join", """{"name":"new"}""", Right.Login),
        ("console/members/start", """{"name":"new","peerUrl":"http://127.0.0.1:9"}""", Right.Login),
        ("console/members/add", """{"name":"new","peerUrl":"http://127.0.0.1:9","isLearner":true}""", Right.Root),
        ("console/members/replace", """{"member":"77"}""", Right.Root),
        ("console/top", """{"sort":"calls","seconds":"60","limit":"1"}""", Right.User),
        ("console/calls", """{"kind":"all","limit":"1"}""", Right.User),
        ("console/limits", "{}", Right.User),
        ("console/export", """{"prefix":"aw=="}""", Right.KeysOrBackup),

        // These requests only read: those for writing have no steps, or the digest of another plan.
        ("console/undo/plan", """{"prefix":"aw==","revision":"1","until":"0"}""", Right.KeysOrBackup),
        ("console/undo/write", """{"prefix":"aw==","steps":[]}""", Right.KeysOrBackup),
        ("console/move/plan", """{"from":"aw==","to":"a2s=","separator":"/"}""", Right.KeysOrBackup),
        ("console/move/write", """{"from":"aw==","to":"a2s=","separator":"/","revision":"1","digest":"1-1"}""",
            Right.KeysOrBackup),
        ("console/import/plan", $$"""{"prefix":"aw==","file":"{{s_file}}"}""", Right.KeysOrBackup),
        ("console/import/check", $$"""{"prefix":"aw==","file":"{{s_file}}","revision":"1","digest":"1-1"}""", Right.KeysOrBackup),
    ];

    /// <summary>Whether etcd has a method. Whether it has Health/List depends on its gRPC library.</summary>
    public static bool IsOfEtcd(string method) =>
        !method.StartsWith("quoratepb.", StringComparison.Ordinal) && method != "grpc.health.v1.Health/List";
}
