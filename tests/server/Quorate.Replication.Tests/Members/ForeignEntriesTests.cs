using Google.Protobuf;
using Quorate.Auth;
using Quorate.Protocol;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// An old WAL or a Go etcd leader can supply Raft entries that this version of Quorate would not propose. A member must apply
/// such entries as other members do, and must be able to restart afterwards.
/// </summary>
public sealed class ForeignEntriesTests
{
    private const int MaxKeySize = 32768;

    [Theory]
    [InlineData(MaxKeySize, true)]
    [InlineData(MaxKeySize + 1, false)]
    public void Applying_UserAdd_or_RoleAdd_fails_if_the_name_is_too_long_for_a_database_key(
        int length, bool isStored)
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        string name = new('n', length);
        string? userError = Apply(cluster, new InternalRaftRequest
        {
            AuthUserAdd = new AuthUserAddRequest { Name = name, Options = new() { NoPassword = true } },
        });
        string? roleError = Apply(cluster, new InternalRaftRequest { AuthRoleAdd = new AuthRoleAddRequest { Name = name } });
        Restart(cluster);
        AuthView view = cluster[0].Running.Auth.View;
        Assert.Equal((isStored, isStored), (view.Users.ContainsKey(name), view.Roles.ContainsKey(name)));
        Assert.Equal(isStored ? (null, null)
            : ("etcdserver: user name is too long (32769 bytes, at most 32768)",
            "etcdserver: role name is too long (32769 bytes, at most 32768)"),
            (userError, roleError));
    }

    [Fact]
    public void A_password_change_with_a_malformed_hash_is_rejected()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        Apply(cluster, new InternalRaftRequest
        {
            AuthUserAdd = new AuthUserAddRequest { Name = "u", HashedPassword = "aGFzaA==" },
        });
        ulong revision = cluster[0].Running.Auth.Revision;

        // etcd 3.5.30 returns the same error message.
        Assert.Equal("auth: authentication failed, password was given for no password user",
            Apply(cluster, new InternalRaftRequest
            {
                AuthUserChangePassword = new AuthUserChangePasswordRequest { Name = "u", HashedPassword = "%%%" },
            }));
        Restart(cluster);
        Assert.Equal(revision, cluster[0].Running.Auth.Revision);
        Assert.Equal("hash", cluster[0].Running.Auth.View.Users["u"].Password.ToStringUtf8());
    }

    [Fact]
    public void A_transaction_nested_as_deeply_as_etcd_allows_is_applied()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        var txn = new TxnRequest();
        txn.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("deep") } });
        for (int level = 0; level < 126; level++)
        {
            var outer = new TxnRequest();
            outer.Success.Add(new RequestOp { RequestTxn = txn });
            txn = outer;
        }

        Assert.Null(Apply(cluster, new InternalRaftRequest { Txn = txn }));
        Restart(cluster);
        Assert.NotNull(VirtualCluster.Peek(cluster[0], "deep"));
    }

    [Fact]
    public void A_member_keeps_running_after_it_applies_a_Raft_entry_with_malformed_protobuf()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");

        // The entry is an AuthUserAdd request (protobuf field 1100). The declared length of the user name exceeds the entry.
        Apply(cluster, [0xe2, 0x44, 0x04, 0x0a, 0x09, 0xff, 0xfe]);
        Restart(cluster);
        cluster.Put(cluster[0], "a", "b");
    }

    [Fact]
    public void A_restarted_leader_sends_a_new_member_a_snapshot_instead_of_Raft_entries_from_before_the_restart()
    {
        VirtualCluster cluster = VirtualCluster.Started("a");
        cluster.Put(cluster[0], "key", "value");
        Restart(cluster);
        VirtualMember joiner = cluster.AddMachine("b");
        cluster.Wait(cluster.Leader.Running.AddMemberAsync([joiner.PeerUrl], isLearner: true, CancellationToken.None));
        bool cameBySnapshot = false;
        joiner.SnapshotReceived = _ => cameBySnapshot = true;

        joiner.Start(joins: true);

        cluster.Until(() => VirtualCluster.Peek(joiner, "key") == "value");
        Assert.True(cameBySnapshot);
    }

    private static string? Apply(VirtualCluster cluster, InternalRaftRequest request) => Apply(cluster, request.ToByteArray());

    /// <summary>Proposes a request without validation. Returns the error from applying it, or null.</summary>
    private static string? Apply(VirtualCluster cluster, byte[] request)
    {
        ulong id = cluster[0].Running.NextRequestId();
        byte[] entry = [.. request, .. new InternalRaftRequest { Header = new RequestHeader { ID = id } }.ToByteArray()];
        Task<object> applied = cluster[0].Running.ProposeRaw(id, entry, CancellationToken.None).AsTask();
        cluster.Until(() => applied.IsCompleted || cluster[0].Running.Stopped.IsCompleted);
        Assert.False(cluster[0].Running.Stopped.IsCompleted, $"the member ended: {cluster[0].Running.Failure}");
        return applied.Exception?.InnerException?.Message;
    }

    /// <summary>
    /// Crashes and restarts the member twice. The first crash comes before the member has flushed its applied entries to the
    /// database, and the second comes after that.
    /// </summary>
    private static void Restart(VirtualCluster cluster)
    {
        for (int start = 0; start < 2; start++)
        {
            cluster[0].Crash();
            cluster[0].Start();
            cluster.Until(() => cluster[0].Running.IsReady || cluster[0].Running.Stopped.IsCompleted);
            cluster.RunFor(TimeSpan.FromSeconds(1));
            Assert.False(cluster[0].Running.Stopped.IsCompleted, $"the member ended: {cluster[0].Running.Failure}");
        }
    }
}
