using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Locks;

namespace Quorate.Bench.RoundTrips;

/// <summary>Calls every method of etcd's API with and without a login. It undoes its changes, so it can be repeated.</summary>
/// <param name="sparePeerUrl">The URL for a learner that never starts.</param>
internal sealed class ApiTour(RoundTripCounter calls, ulong leader, string sparePeerUrl)
{
    public const string User = "app";

    private static readonly ByteString s_key = ByteString.CopyFromUtf8($"{User}/key");

    /// <summary>Authentication must be on.</summary>
    public async Task RunAsync()
    {
        string user = await LogInAsync(User), root = await LogInAsync("root");
        await CallAllAsync(user, root);
        await calls.CallAsync("AuthDisable", new AuthDisableRequest());
        await CallAllAsync(user: null, root: null);
        await calls.CallAsync("AuthEnable", new AuthEnableRequest());
    }

    private async Task<string> LogInAsync(string name) => ((AuthenticateResponse)await calls.CallAsync("Authenticate",
        new AuthenticateRequest { Name = name, Password = Users.Password })).Token;

    private async Task CallAllAsync(string? user, string? root)
    {
        calls.Token = user;
        long lease = ((LeaseGrantResponse)await calls.CallAsync("LeaseGrant", new LeaseGrantRequest { TTL = 600 })).ID;
        await calls.CallAsync("LeaseKeepAlive", new LeaseKeepAliveRequest { ID = lease });
        await calls.CallAsync("LeaseTimeToLive", new LeaseTimeToLiveRequest { ID = lease });
        await calls.CallAsync("LeaseLeases", new LeaseLeasesRequest());
        await CallKeysAsync(lease);
        await CallLocksAsync(lease);
        await calls.CallAsync("LeaseRevoke", new LeaseRevokeRequest { ID = lease });
        calls.Token = root;
        await CallMaintenanceAsync();
        await CallAuthAsync();
        await CallClusterAsync();
    }

    private async Task CallKeysAsync(long lease)
    {
        RequestOp put = new() { RequestPut = new() { Key = s_key } }, range = new() { RequestRange = new() { Key = s_key } };
        RequestOp leased = new() { RequestPut = new() { Key = s_key, Lease = lease } };
        var written = (PutResponse)await calls.CallAsync("Put", put.RequestPut);
        RequestOp past = new() { RequestRange = new() { Key = s_key, Revision = written.Header?.Revision ?? 0 } };
        await calls.CallAsync("Put, with a lease", leased.RequestPut);
        await calls.CallAsync("Range, serializable", new RangeRequest { Key = s_key, Serializable = true });
        await calls.CallAsync("Range", range.RequestRange);
        await calls.CallAsync("RangeStream", range.RequestRange);
        await calls.CallAsync("Txn, read", new TxnRequest { Success = { range } });
        await calls.CallAsync("Txn, put", new TxnRequest { Success = { put } });
        await calls.CallAsync("Txn, put with a lease", new TxnRequest { Success = { leased } });
        await calls.CallAsync("Txn, put and read at a revision", new TxnRequest { Success = { put, past } });
        await calls.CallAsync("Watch", new WatchRequest { CreateRequest = new() { Key = s_key } });
        await calls.CallAsync("DeleteRange", new DeleteRangeRequest { Key = s_key });
    }

    private async Task CallLocksAsync(long lease)
    {
        var held = (LockResponse)await calls.CallAsync("Lock", new LockRequest { Name = s_key, Lease = lease });
        await calls.CallAsync("Unlock", new UnlockRequest { Key = held.Key });
        var won = (CampaignResponse)await calls.CallAsync("Campaign", new CampaignRequest { Name = s_key, Lease = lease });
        await calls.CallAsync("Proclaim", new ProclaimRequest { Leader = won.Leader });
        await calls.CallAsync("Leader", new LeaderRequest { Name = s_key });
        await calls.CallAsync("Observe", new LeaderRequest { Name = s_key });
        await calls.CallAsync("Resign", new ResignRequest { Leader = won.Leader });
    }

    private async Task CallMaintenanceAsync()
    {
        var status = (StatusResponse)await calls.CallAsync("Status", new StatusRequest());
        if (status.Header is not null && status.Leader != leader)
        {
            throw new IOException("the leader has changed, so the counts would be wrong");
        }

        await calls.CallAsync("Hash", new HashRequest());
        await calls.CallAsync("HashKV", new HashKVRequest());
        await calls.CallAsync("Compact", new CompactionRequest { Revision = status.Header?.Revision ?? 0 });
        await calls.CallAsync("Alarm", new AlarmRequest());
        await calls.CallAsync("Defragment", new DefragmentRequest());
        await calls.CallAsync("Snapshot", new SnapshotRequest());
        await calls.CallAsync("MoveLeader, to the leader", new MoveLeaderRequest { TargetID = leader });
        int minor = Version.TryParse(status.Version, out Version? version) ? version.Minor : 0;
        await calls.CallAsync("Downgrade, validate", new DowngradeRequest { Version = $"3.{minor - 1}.0" });
    }

    private async Task CallAuthAsync()
    {
        const string Name = "guest";
        await calls.CallAsync("AuthStatus", new AuthStatusRequest());
        await calls.CallAsync("RoleAdd", new AuthRoleAddRequest { Name = Name });
        await calls.CallAsync("RoleGrantPermission",
            new AuthRoleGrantPermissionRequest { Name = Name, Perm = new Permission { Key = s_key } });
        await calls.CallAsync("RoleGet", new AuthRoleGetRequest { Role = Name });
        await calls.CallAsync("RoleList", new AuthRoleListRequest());
        await calls.CallAsync("UserAdd", new AuthUserAddRequest { Name = Name, Password = "old" });
        await calls.CallAsync("UserChangePassword", new AuthUserChangePasswordRequest { Name = Name, Password = "new" });
        await calls.CallAsync("UserGrantRole", new AuthUserGrantRoleRequest { User = Name, Role = Name });
        await calls.CallAsync("UserGet", new AuthUserGetRequest { Name = Name });
        await calls.CallAsync("UserList", new AuthUserListRequest());
        await calls.CallAsync("UserRevokeRole", new AuthUserRevokeRoleRequest { Name = Name, Role = Name });
        await calls.CallAsync("UserDelete", new AuthUserDeleteRequest { Name = Name });
        await calls.CallAsync("RoleRevokePermission", new AuthRoleRevokePermissionRequest { Role = Name, Key = s_key });
        await calls.CallAsync("RoleDelete", new AuthRoleDeleteRequest { Role = Name });
    }

    private async Task CallClusterAsync()
    {
        await calls.CallAsync("MemberList", new MemberListRequest { Linearizable = true });
        var added = (MemberAddResponse)await calls.CallAsync("MemberAdd, a learner",
            new MemberAddRequest { PeerURLs = { sparePeerUrl }, IsLearner = true });
        await calls.CallAsync("MemberPromote, too early", new MemberPromoteRequest { ID = added.Member?.ID ?? 0 });
        await calls.CallAsync("MemberRemove, a learner", new MemberRemoveRequest { ID = added.Member?.ID ?? 0 });
        Member voter = added.Members.FirstOrDefault(member => !member.IsLearner) ?? new Member();
        await calls.CallAsync("MemberUpdate", new MemberUpdateRequest { ID = voter.ID, PeerURLs = { voter.PeerURLs } });
    }
}
