using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth.Tests;

public sealed class AppliedPermissionsTests
{
    private static readonly byte[][] s_keyA = [[.. "a"u8]];

    private readonly AuthStore _store = TestStore.Create();

    public AppliedPermissionsTests()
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

    [Theory]
    [InlineData("root", 0)]
    [InlineData("u", 2)]
    public void The_keys_of_a_lease_are_collected_only_for_users_with_limited_permissions(string user, int expected)
    {
        InternalRaftRequest put = RequestFrom(user, _store.Revision), revoke = put.Clone();
        put.Put = new PutRequest { Key = ByteString.CopyFromUtf8("b"), Lease = 7 };
        revoke.LeaseRevoke = new LeaseRevokeRequest { ID = 7 };
        int collected = 0;

        Array.ForEach([put, revoke], request => _store.CheckApplied(request, _ =>
        {
            collected++;
            return [];
        }));

        Assert.Equal(expected, collected);
    }

    /// <summary>etcd 3.5.16 and 3.5.30 let root revoke a lease even if the auth revision in root's JWT is out of date.</summary>
    [Fact]
    public void Root_may_revoke_a_lease_even_if_its_token_predates_the_current_auth_revision()
    {
        InternalRaftRequest revoke = RequestFrom("root", _store.Revision - 1);
        revoke.LeaseRevoke = new LeaseRevokeRequest { ID = 7 };

        _store.CheckApplied(revoke, _ => s_keyA);
    }

    /// <summary>
    /// Like etcd 3.5.30, Quorate checks the permissions for a put's lease and prev_kv even if the put is in a nested transaction.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void A_put_needs_the_same_permissions_at_any_depth_of_a_transaction(int depth)
    {
        Assert.Equal("allowed", Authorize(Put(new PutRequest { Lease = 7 }, depth), []));
        Assert.Equal("etcdserver: permission denied", Authorize(Put(new PutRequest { Lease = 7 }, depth), s_keyA));
        Assert.Equal("etcdserver: permission denied", Authorize(Put(new PutRequest { PrevKv = true }, depth), []));
    }

    [Fact]
    public void Revoking_a_lease_that_has_keys_requires_authentication_by_default()
    {
        var revoke = new InternalRaftRequest
        {
            Header = new RequestHeader { ID = 1 },
            LeaseRevoke = new LeaseRevokeRequest { ID = 7 }
        };

        Assert.Equal("allowed", Authorize(revoke, []));
        Assert.Equal("etcdserver: user name is empty", Authorize(revoke, s_keyA));
        Assert.Equal("allowed", Authorize(revoke, s_keyA, endsLeasesWithoutUser: true));
    }

    [Fact]
    public void Requests_that_the_server_itself_proposes_run_as_root_while_auth_is_enabled()
    {
        Assert.Equal(new RequestHeader { Username = "root", AuthRevision = _store.Revision }, _store.HeaderOfRoot());
        _store.Disable();
        Assert.Null(_store.HeaderOfRoot());
    }

    [Theory]
    [InlineData("deleted")]
    [InlineData("u")]
    public void Applying_an_Authenticate_request_fails_if_the_user_was_deleted_or_has_no_password(string user)
    {
        var login = new InternalAuthenticateRequest { Name = user, SimpleToken = _store.NewTokenPrefix() };

        Assert.Equal(EtcdErrors.AuthenticationFailed.Message,
            Assert.Throws<EtcdException>(() => _store.Authenticate(login, 9)).Message);
    }

    [Fact]
    public void Adding_a_user_does_not_copy_the_others()
    {
        long Allocated(int from, int count)
        {
            long before = GC.GetAllocatedBytesForCurrentThread();
            for (int user = from; user < from + count; user++)
            {
                _store.UserAdd(new AuthUserAddRequest { Name = $"{user}", Options = new() { NoPassword = true } });
            }

            return (GC.GetAllocatedBytesForCurrentThread() - before) / count;
        }

        long amongFew = Allocated(0, 300);
        Assert.InRange(Allocated(300, 3000), 0, 2 * amongFew);
    }

    private string Authorize(InternalRaftRequest request, byte[][] keysOfLease, bool endsLeasesWithoutUser = false)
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
        InternalRaftRequest request = RequestFrom("u", _store.Revision);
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

    private static InternalRaftRequest RequestFrom(string user, ulong revision) =>
        new() { Header = new RequestHeader { Username = user, AuthRevision = revision } };

    private void Add(string user, string role)
    {
        _store.UserAdd(new AuthUserAddRequest { Name = user, Options = new UserAddOptions { NoPassword = true } });
        _store.UserGrantRole(new AuthUserGrantRoleRequest { User = user, Role = role });
    }
}
