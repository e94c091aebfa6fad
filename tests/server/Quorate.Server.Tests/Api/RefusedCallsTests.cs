using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Locks;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>
/// Tests that a rejected or cancelled call leaves no state behind. Also tests that a LeaseRevoke response has the revision at
/// which the lease's keys were deleted.
/// </summary>
public sealed class RefusedCallsTests : IAsyncLifetime
{
    private TestServer _server = null!;
    private Protocol.Auth.AuthClient _auth = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartAsync();
        _auth = new Protocol.Auth.AuthClient(_server.Channel);
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public void Overlong_user_and_role_names_are_rejected_before_they_reach_the_raft_log()
    {
        string name = new('é', 16_385);
        ulong before = _server.Member.CommittedIndex;
        Assert.Equal((3, "etcdserver: user name is too long (32770 bytes, at most 32768)"),
            Failure(() => _auth.UserAdd(new AuthUserAddRequest { Name = name, Password = "p" })));
        Assert.Equal((3, "etcdserver: role name is too long (32770 bytes, at most 32768)"),
            Failure(() => _auth.RoleAdd(new AuthRoleAddRequest { Name = name })));
        Assert.Equal(before, _server.Member.CommittedIndex);
        _auth.UserAdd(new AuthUserAddRequest { Name = name[1..], Password = "p" });
    }

    [Fact]
    public async Task Puts_beyond_the_quota_add_only_one_NOSPACE_alarm_entry_to_the_raft_log()
    {
        await using TestServer full = await TestServer.StartAsync(options => options with { QuotaBackendBytes = 1 });
        var maintenance = new Maintenance.MaintenanceClient(full.Channel);
        maintenance.Alarm(new AlarmRequest());
        ulong before = full.Member.CommittedIndex;
        for (int count = 0; count < 50; count++)
        {
            Assert.Equal((8, EtcdErrors.NoSpace.Message),
                Failure(() => full.Keys.Put(new PutRequest { Key = ByteString.CopyFromUtf8("k") })));
        }

        // Expect two new Raft entries: one that raises NOSPACE, and one for the Alarm request on the next line.
        Assert.Equal(AlarmType.Nospace, Assert.Single(maintenance.Alarm(new AlarmRequest()).Alarms).Alarm);
        Assert.Equal(before + 2, full.Member.CommittedIndex);
    }

    [Fact]
    public void Lock_and_campaign_requests_without_permission_leave_no_lease_behind()
    {
        _auth.UserAdd(new AuthUserAddRequest { Name = "root", Password = "p" });
        _auth.UserGrantRole(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        _auth.UserAdd(new AuthUserAddRequest { Name = "u", Password = "p" });
        _auth.AuthEnable(new AuthEnableRequest());
        string token = _auth.Authenticate(new AuthenticateRequest { Name = "u", Password = "p" }).Token;
        var locks = new Protocol.Locks.Lock.LockClient(_server.Channel);
        var elections = new Election.ElectionClient(_server.Channel);

        foreach (global::Grpc.Core.Metadata caller in (global::Grpc.Core.Metadata[])[With("token", token), []])
        {
            (int, string) refusal = (2, caller.Count > 0 ? "etcdserver: permission denied" : "etcdserver: user name is empty");
            Assert.Equal(refusal, Failure(() => locks.Lock(new LockRequest { Name = Bytes("l") }, caller)));
            Assert.Equal(refusal, Failure(() => elections.Campaign(new CampaignRequest { Name = Bytes("e") }, caller)));
        }

        Assert.Equal(0, _server.Member.Leases.Count);
    }

    [Fact]
    public async Task Cancelling_a_waiting_lock_request_removes_the_key_and_the_lease_that_the_request_created()
    {
        var locks = new Protocol.Locks.Lock.LockClient(_server.Channel);
        await locks.LockAsync(new LockRequest { Name = Bytes("l") });
        using var ended = new CancellationTokenSource();
        Task waiting = locks.LockAsync(new LockRequest { Name = Bytes("l") }, cancellationToken: ended.Token).ResponseAsync;
        Assert.True(SpinWait.SpinUntil(() => _server.Member.Keyspace.KeyCount >= 2, TimeSpan.FromSeconds(60)));
        await ended.CancelAsync();
        await Assert.ThrowsAsync<RpcException>(() => waiting);
        Assert.True(SpinWait.SpinUntil(() => _server.Member.Keyspace.KeyCount <= 1 && _server.Member.Leases.Count <= 1,
            TimeSpan.FromSeconds(60)));
        Assert.Equal((1, 1), (_server.Member.Keyspace.KeyCount, _server.Member.Leases.Count));
    }

    [Fact]
    public async Task LeaseRevoke_returns_the_revision_at_which_it_deleted_the_keys_despite_concurrent_writes()
    {
        using var ended = new CancellationTokenSource();
        Task[] writers = [.. Enumerable.Range(0, 8).Select(writer => Task.Run(async () =>
        {
            while (!ended.IsCancellationRequested)
            {
                await _server.Keys.PutAsync(new PutRequest { Key = Bytes($"w{writer}") });
            }
        }))];
        var leases = new Lease.LeaseClient(_server.Channel);
        for (int number = 0; number < 50; number++)
        {
            long lease = (await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 100 })).ID;
            ByteString key = Bytes($"k{number}");
            await _server.Keys.PutAsync(new PutRequest { Key = key, Lease = lease });
            long revision = (await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease })).Header.Revision;
            Assert.Equal(0, (await _server.Keys.RangeAsync(new RangeRequest { Key = key, Revision = revision })).Count);
            Assert.Equal(1, (await _server.Keys.RangeAsync(new RangeRequest { Key = key, Revision = revision - 1 })).Count);
        }

        await ended.CancelAsync();
        await Task.WhenAll(writers);
    }
}
