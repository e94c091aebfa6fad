using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;
using Quorate.Protocol.Locks;
using static Quorate.Server.Tests.Api.Calls;
using Access = Quorate.Protocol.Authentication.Permission.Types.Type;

namespace Quorate.Server.Tests.Api;

/// <summary>A change of users or roles takes away exactly the rights that it says (spec 03 §6.2, §6.5).</summary>
public sealed class ChangedRightsTests
{
    private const string Hash = "aGFzaA==";

    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");

    public ChangedRightsTests()
    {
        Array.ForEach([.. AddUser("root"), new() { AuthRoleAdd = new() { Name = "u" } }, .. AddUser("u")], each => Apply(each));
        Apply(Grant(Access.Readwrite, "k", "l"));
        Apply(new() { Put = new() { Key = Bytes("k") } });
        Apply(new() { AuthEnable = new() });
    }

    public static TheoryData<string, string> Harmless => new MatrixTheoryData<string, string>(
        ["kv/put", "kv/txn", "kv/deleterange", "lock/unlock"], ["other role", "more permissions"]);

    public static TheoryData<string, string> Revocations => new MatrixTheoryData<string, string>(
        ["kv/put", "lock/unlock"], ["read only", "role revoked", "role deleted", "password", "name reused", "off and on"]);

    private VirtualMember Follower => _cluster.Machines.First(machine => !machine.Running.IsLeader);

    [Theory]
    [MemberData(nameof(Harmless))]
    public void A_write_that_a_harmless_change_overtakes_is_applied_once(string path, string change) =>
        Assert.Equal(("", 1), WriteBehind(path, change));

    [Theory]
    [MemberData(nameof(Revocations))]
    public void A_write_that_a_revocation_overtakes_is_not_applied(string path, string change) =>
        Assert.Equal((EtcdErrors.AuthOldRevision.Message, 0), WriteBehind(path, change));

    [Theory]
    [InlineData(Access.Readwrite, Access.Read, 9)]
    [InlineData(Access.Read, Access.Write, 9)]
    [InlineData(Access.Read, Access.Read, 0)]
    [InlineData(Access.Read, Access.Readwrite, 0)]
    public void A_grant_fails_if_it_leaves_a_right_that_it_should_replace(Access before, Access after, int code)
    {
        Apply(Grant(before, "p", ""));
        Apply(Grant(before, "p", "q"));

        Assert.Equal((0, code), (Regrant(""), Regrant("q")));
        Apply(new() { AuthRoleRevokePermission = new() { Role = "u", Key = Bytes("p"), RangeEnd = Bytes("q") } });
        Assert.Equal(0, Regrant("q"));

        int Regrant(string end) => _cluster.Wait(new VirtualServices(Follower)
            .CallAsync("/v3/auth/role/grant", Grant(after, "p", end).AuthRoleGrantPermission, LogIn("root"))).Code;
    }

    private static InternalRaftRequest[] AddUser(string name) =>
    [
        new() { AuthUserAdd = new() { Name = name, HashedPassword = Hash } },
        new() { AuthUserGrantRole = new() { User = name, Role = name } },
    ];

    private static InternalRaftRequest Grant(Access access, string key, string end)
    {
        var permission = new Permission { PermType = access, Key = Bytes(key), RangeEnd = Bytes(end) };
        return new() { AuthRoleGrantPermission = new() { Name = "u", Perm = permission } };
    }

    private static InternalRaftRequest[] EntriesOf(string change) => change switch
    {
        "other role" => [new() { AuthRoleAdd = new() { Name = "other" } }],
        "more permissions" => [Grant(Access.Read, "x", "y")],
        "read only" => [Grant(Access.Read, "k", "l")],
        "role revoked" => [new() { AuthUserRevokeRole = new() { Name = "u", Role = "u" } }],
        "role deleted" => [new() { AuthRoleDelete = new() { Role = "u" } }],
        "password" => [new() { AuthUserChangePassword = new() { Name = "u", HashedPassword = Hash } }],
        "name reused" => [new() { AuthUserDelete = new() { Name = "u" } }, .. AddUser("u")],
        _ => [new() { AuthDisable = new() }, new() { AuthEnable = new() }],
    };

    /// <summary>Writes at a follower that has not applied a change yet. Returns the error and the number of writes.</summary>
    private (string Error, long Writes) WriteBehind(string path, string change)
    {
        var put = new PutRequest { Key = Bytes("k") };
        IMessage request = path switch
        {
            "kv/put" => put,
            "kv/txn" => new TxnRequest { Success = { new RequestOp { RequestPut = put } } },
            "kv/deleterange" => new DeleteRangeRequest { Key = put.Key },
            _ => new UnlockRequest { Key = put.Key },
        };
        (string, string) login = LogIn("u");
        long before = Follower.Running.Keyspace.Revision;
        Follower.MayRun = loop => loop != "applier";
        Array.ForEach(EntriesOf(change), each => Apply(each));
        Task<(int, string Text)> call = new VirtualServices(Follower).CallAsync($"/v3/{path}", request, login);
        _cluster.Settle();
        Follower.MayRun = null;
        return (_cluster.Wait(call).Text, _cluster.Leader.Running.Keyspace.Revision - before);
    }

    private (string, string) LogIn(string user) => ("token",
        ((AuthenticateResponse)Apply(new() { Authenticate = new() { Name = user, SimpleToken = "abcdefghijklmnop" } })).Token);

    private object Apply(InternalRaftRequest request)
    {
        request.Header = _cluster.Leader.Running.Auth.HeaderOfRoot();
        return _cluster.Wait(_cluster.Leader.Running.ProposeAsync(request, CancellationToken.None).AsTask());
    }
}
