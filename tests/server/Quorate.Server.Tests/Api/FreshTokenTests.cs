using Google.Protobuf;
using Quorate.Protocol;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>Tests calls to a member that has not yet applied a login or another auth change (spec 03 §6.4).</summary>
public sealed class FreshTokenTests
{
    private readonly VirtualCluster _cluster = VirtualCluster.Started("a", "b", "c");
    private readonly VirtualMember _slow;

    public FreshTokenTests()
    {
        _slow = _cluster.Machines.First(machine => !machine.Running.IsLeader);
        var root = new AuthUserAddRequest { Name = "root", HashedPassword = "aGFzaA==" };
        Apply(new InternalRaftRequest { AuthUserAdd = root });
        Apply(new InternalRaftRequest { AuthUserGrantRole = new AuthUserGrantRoleRequest { User = "root", Role = "root" } });
    }

    public static TheoryData<string, bool> Cases => new MatrixTheoryData<string, bool>(
        ["kv/range", "kv/put", "kv/txn", "lease/grant", "maintenance/status", "auth/user/list"], [true, false]);

    [Theory]
    [MemberData(nameof(Cases))]
    public void A_lagging_member_waits_to_validate_an_auth_token_until_it_has_applied_the_login_that_issued_it(
        string path, bool knowsThatAuthIsOn)
    {
        SetPaused(!knowsThatAuthIsOn);
        Apply(new InternalRaftRequest { AuthEnable = new AuthEnableRequest() });
        SetPaused(true);

        Task<(int, string)> call = CallAsync(path, LogIn());
        _cluster.Settle();
        SetPaused(false);

        Assert.Equal((0, ""), _cluster.Wait(call));
    }

    [Fact]
    public void An_auth_token_whose_Raft_index_is_beyond_the_end_of_the_log_is_rejected_without_waiting()
    {
        Apply(new InternalRaftRequest { AuthEnable = new AuthEnableRequest() });

        Assert.Equal((16, "etcdserver: invalid auth token"), _cluster.Wait(CallAsync("kv/put", "abcdefghijklmnop.999999")));
    }

    [Theory]
    [InlineData("kv/range")]
    [InlineData("kv/txn")]
    public void An_authenticated_read_on_a_lagging_member_succeeds_even_if_a_role_is_added_meanwhile(string path)
    {
        Apply(new InternalRaftRequest { AuthEnable = new AuthEnableRequest() });
        string token = LogIn();
        SetPaused(true);
        Apply(new InternalRaftRequest
        {
            Header = _cluster.Leader.Running.Auth.HeaderOfRoot(),
            AuthRoleAdd = new AuthRoleAddRequest { Name = "new" },
        });

        Task<(int, string)> call = CallAsync(path, token);
        _cluster.Settle();
        SetPaused(false);

        Assert.Equal((0, ""), _cluster.Wait(call));
    }

    [Fact]
    public void A_serializable_read_with_an_unknown_token_needs_no_quorum_if_auth_is_disabled()
    {
        _slow.IsConnected = false;

        Assert.Equal((0, ""), _cluster.Wait(new VirtualServices(_slow).CallAsync("/v3/kv/range",
            new RangeRequest { Key = Bytes("a"), Serializable = true }, ("token", "abcdefghijklmnop.999999"))));
    }

    private void SetPaused(bool isPaused) => _slow.MayRun = loop => !isPaused || loop != "applier";

    private object Apply(InternalRaftRequest request)
    {
        object response = _cluster.Wait(_cluster.Leader.Running.ProposeAsync(request, CancellationToken.None).AsTask());
        _cluster.Settle();
        return response;
    }

    private string LogIn() => ((AuthenticateResponse)Apply(new InternalRaftRequest
    {
        Authenticate = new InternalAuthenticateRequest { Name = "root", SimpleToken = "abcdefghijklmnop" },
    })).Token;

    private Task<(int, string)> CallAsync(string path, string token)
    {
        var range = new RangeRequest { Key = Bytes("a") };
        IMessage request = path switch
        {
            "kv/range" => range,
            "kv/put" => new PutRequest { Key = Bytes("a") },
            "kv/txn" => new TxnRequest { Success = { new RequestOp { RequestRange = range } } },
            "lease/grant" => new LeaseGrantRequest { TTL = 60 },
            _ => new StatusRequest(),
        };
        return new VirtualServices(_slow).CallAsync($"/v3/{path}", request, ("token", token));
    }
}
