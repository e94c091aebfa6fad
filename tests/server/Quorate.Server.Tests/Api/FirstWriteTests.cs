using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;
using Quorate.Protocol.Locks;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>A write reaches a follower that has not yet applied an acknowledged "auth enable".</summary>
public sealed class FirstWriteTests
{
    private const string Denied = "etcdserver: permission denied";

    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");

    [Theory]
    [InlineData("kv/put", "own/k", "u", "")]
    [InlineData("kv/deleterange", "own", "u", "")]
    [InlineData("kv/txn", "own/k", "u", "")]
    [InlineData("lock/lock", "own", "u", "")]
    [InlineData("kv/put", "other", "u", Denied)]
    [InlineData("lock/lock", "single", "u", Denied)]
    [InlineData("auth/role/add", "new", "u", Denied)]
    [InlineData("kv/put", "own/k", null, "etcdserver: user name is empty")]
    public async Task It_has_the_rights_of_its_certificate_and_takes_effect_at_most_once(string path, string key, string? user,
        string error)
    {
        VirtualMember follower = _cluster.Machines.First(machine => !machine.Running.IsLeader);
        AddUsers();
        follower.MayRun = loop => loop != "applier";
        Apply(new() { AuthEnable = new() });
        long before = _cluster.Leader.Running.Keyspace.Revision;
        var put = new PutRequest { Key = Bytes(key) };
        IMessage request = path switch
        {
            "kv/put" => put,
            "kv/deleterange" => new DeleteRangeRequest { Key = Bytes(key) },
            "kv/txn" => new TxnRequest { Success = { new RequestOp { RequestPut = put } } },
            "lock/lock" => new LockRequest { Name = Bytes(key), Lease = 7 },
            _ => new AuthRoleAddRequest { Name = key },
        };

        Task<(int, string Text)> call = new VirtualServices(follower) { CertifiedUser = user }.CallAsync($"/v3/{path}", request);
        _cluster.Settle();
        follower.MayRun = null;
        await Eventually.HoldsAsync(() =>
        {
            _cluster.Settle();
            follower.Running.Watches.Dispatch();
            return call.IsCompleted;
        });

        Assert.Equal(error, (await call).Text);
        if (key != "single")
        {
            Assert.Equal(before + (error == "" ? 1 : 0), follower.Running.Keyspace.Revision);
        }
    }

    /// <summary>The user u may use all of "own", and its own key of the lock "single", but not that lock's queue.</summary>
    private void AddUsers()
    {
        foreach (string name in (string[])["root", "u"])
        {
            Apply(new() { AuthRoleAdd = new() { Name = name } });
            Apply(new() { AuthUserAdd = new() { Name = name, HashedPassword = "aGFzaA==" } });
            Apply(new() { AuthUserGrantRole = new() { User = name, Role = name } });
        }

        foreach ((string key, string end) in ((string, string)[])[("own", "own0"), ("single/7", "")])
        {
            var grant = new Permission { PermType = Permission.Types.Type.Readwrite, Key = Bytes(key), RangeEnd = Bytes(end) };
            Apply(new() { AuthRoleGrantPermission = new() { Name = "u", Perm = grant } });
        }

        Apply(new() { LeaseGrant = new() { ID = 7, TTL = 600 } });
        Apply(new() { Put = new() { Key = Bytes("own") } });
        _cluster.Settle();
    }

    private void Apply(InternalRaftRequest request) =>
        _cluster.Wait(_cluster.Leader.Running.ProposeAsync(request, CancellationToken.None).AsTask());
}
