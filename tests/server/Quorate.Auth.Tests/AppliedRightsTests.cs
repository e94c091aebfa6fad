using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth.Tests;

public sealed class AppliedRightsTests
{
    private static readonly byte[][] s_keyA = [[.. "a"u8]];

    private readonly AuthStore _store = TestStore.Create();

    public AppliedRightsTests()
    {
        _store.RoleAdd(new AuthRoleAddRequest { Name = "root" });
        Add("root", "root");
        _store.RoleAdd(new AuthRoleAddRequest { Name = "b" });
        _store.RoleGrantPermission(new AuthRoleGrantPermissionRequest
        {
            Name = "b",
            Perm = new Permission { PermType = Permission.Types.Type.Write, Key = ByteString.CopyFromUtf8("b") },
        });
        Add("u", "b");
        _store.Enable();
    }

    /// <summary>Seen at 3.5.16 and 3.5.30, with a web token from before the last change of the users.</summary>
    [Fact]
    public void An_old_word_of_root_ends_leases()
    {
        InternalRaftRequest revoke = By("root", _store.Revision - 1);
        revoke.LeaseRevoke = new LeaseRevokeRequest { ID = 7 };

        _store.CheckApplied(revoke, _ => s_keyA);
    }

    /// <summary>Seen at 3.5.30.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void A_put_needs_the_same_rights_at_any_depth_of_a_transaction(int depth)
    {
        Assert.Equal("allowed", Judge(Put(new PutRequest { Lease = 7 }, depth), []));
        Assert.Equal("etcdserver: permission denied", Judge(Put(new PutRequest { Lease = 7 }, depth), s_keyA));
        Assert.Equal("etcdserver: permission denied", Judge(Put(new PutRequest { PrevKv = true }, depth), []));
    }

    [Fact]
    public void A_lease_with_keys_is_revoked_in_nobodys_name_only_where_that_is_an_expiry()
    {
        var revoke = new InternalRaftRequest
        {
            Header = new RequestHeader { ID = 1 },
            LeaseRevoke = new LeaseRevokeRequest { ID = 7 }
        };

        Assert.Equal("allowed", Judge(revoke, []));
        Assert.Equal("etcdserver: user name is empty", Judge(revoke, s_keyA));
        Assert.Equal("allowed", Judge(revoke, s_keyA, endsLeasesWithoutUser: true));
    }

    [Fact]
    public void What_the_server_proposes_by_itself_is_roots_while_auth_is_on()
    {
        Assert.Equal(new RequestHeader { Username = "root", AuthRevision = _store.Revision }, _store.HeaderOfRoot());
        _store.Disable();
        Assert.Null(_store.HeaderOfRoot());
    }

    private string Judge(InternalRaftRequest request, byte[][] keysOfLease, bool endsLeasesWithoutUser = false)
    {
        try
        {
            _store.CheckApplied(request, _ => keysOfLease, endsLeasesWithoutUser);
            return "allowed";
        }
        catch (EtcdException refusal)
        {
            return refusal.Message;
        }
    }

    private InternalRaftRequest Put(PutRequest put, int depth)
    {
        put.Key = ByteString.CopyFromUtf8("b");
        InternalRaftRequest request = By("u", _store.Revision);
        if (depth == 0)
        {
            request.Put = put;
            return request;
        }

        request.Txn = new TxnRequest { Success = { new RequestOp { RequestPut = put } } };
        for (; depth > 1; depth--)
        {
            request.Txn = new TxnRequest { Failure = { new RequestOp { RequestTxn = request.Txn } } };
        }

        return request;
    }

    private static InternalRaftRequest By(string user, ulong revision) =>
        new() { Header = new RequestHeader { Username = user, AuthRevision = revision } };

    private void Add(string user, string role)
    {
        _store.UserAdd(new AuthUserAddRequest { Name = user, Options = new UserAddOptions { NoPassword = true } });
        _store.UserGrantRole(new AuthUserGrantRoleRequest { User = user, Role = role });
    }
}
