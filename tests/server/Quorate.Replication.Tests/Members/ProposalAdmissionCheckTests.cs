using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;
using Quorate.Raft.Messages;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// Patch releases of etcd apply some requests differently. Quorate rejects such requests before they enter the Raft log (spec 04
/// §7.6). If another member has already put one into the log, Quorate applies it like the etcd version that it emulates.
/// </summary>
public sealed class ProposalAdmissionCheckTests
{
    private const string Denied = "etcdserver: permission denied";

    /// <summary>
    /// Transactions of user u, who may write the keys b and d. Lease 7 is attached to the key a, which u may not write.
    /// </summary>
    public static TheoryData<string, TxnRequest, string> Transactions => new()
    {
        { "a range at a future revision", new() { Success = { Put("b"), Range("b", 99) } },
            "etcdserver: mvcc: required revision is a future revision" },
        {
            "a compacted range in the other branch of a nested transaction",
            new() { Success = { Put("b"), Nested(new() { Failure = { Range("b", 1) } }) } },
            "etcdserver: mvcc: required revision has been compacted"
        },
        { "a lease with a key that u may not write", new() { Success = { Put("b", lease: 7) } }, Denied },
        { "the same in a nested transaction", new() { Success = { Nested(new() { Success = { Put("b", lease: 7) } }) } },
            Denied },
        { "prev_kv without read permission", new() { Success = { Put("d", hasPrevious: true) } }, Denied },
    };

    [Theory]
    [MemberData(nameof(Transactions))]
    public void A_transaction_that_etcd_versions_would_apply_differently_is_not_proposed(string what, TxnRequest txn,
        string refusal)
    {
        foreach (Version version in (Version[])[new(3, 5), new(3, 7)])
        {
            VirtualCluster cluster = Start(version);
            Member member = cluster[0].Running;
            ulong before = member.CommittedIndex;
            bool mayPropose = version.Minor == 7;

            string answer = Propose(cluster, new InternalRaftRequest { Txn = txn, Header = HeaderOf("u", member) });

            Assert.True(before + (mayPropose ? 1UL : 0) == member.CommittedIndex,
                $"{what}, {version}: {member.CommittedIndex - before} entries");
            Assert.True(mayPropose || (answer == refusal && VirtualCluster.Peek(cluster[0], "b") is null),
                $"{what}, {version}: {answer}");
        }
    }

    /// <summary>A put reuses the key's value or lease by setting ignore_value or ignore_lease.</summary>
    [Theory]
    [InlineData("a", false, true)]
    [InlineData("b", false, true)]
    [InlineData("b", true, true)]
    [InlineData("c", false, false)]
    public void A_transaction_is_rejected_if_it_deletes_a_key_before_putting_it_with_ignore_value_or_ignore_lease(
        string deletedFrom, bool isNested, bool isRefused)
    {
        VirtualCluster cluster = Start(new(3, 5), "one", "two");
        RequestHeader root = HeaderOf("root", cluster[0].Running);
        Assert.Equal("done", Propose(cluster, new() { Txn = new() { Success = { Put("b") } }, Header = root.Clone() }));
        RequestOp delete = Delete(deletedFrom, "\0"), put = Put("b");
        (put.RequestPut.IgnoreValue, put.RequestPut.IgnoreLease) = (!isNested, isNested);
        TxnRequest txn = new() { Success = { isNested ? Nested(new() { Success = { delete } }) : delete, put } };
        ulong before = cluster[0].Running.CommittedIndex;

        string answer = Propose(cluster, new() { Txn = txn, Header = root });

        Assert.Equal(isRefused ? ("etcdserver: key not found", before) : ("done", before + 1),
            (answer, cluster[0].Running.CommittedIndex));
    }

    /// <summary>
    /// etcd releases differ in how they check the permission to delete an empty key range. Quorate does not propose a delete if
    /// the releases would disagree about it. If such a delete is already in the Raft log, Quorate applies it by the rules of the
    /// cluster version.
    /// </summary>
    /// <param name="ends">
    /// The range ends of the permissions that the user is granted, in order. For example, "np" grants the key range from "m" to
    /// "n" and then the range from "m" to "p".
    /// </param>
    [Theory]
    [InlineData(5, "npo", "done", "done")]
    [InlineData(6, "npo", Denied, "done")]
    [InlineData(7, "npo", Denied, Denied)]
    [InlineData(7, "pnq", Denied, "done")]
    [InlineData(7, "npq", "done", "done")]
    public void The_permission_check_for_a_delete_whose_range_end_is_below_its_key_depends_on_the_cluster_version(
        int minor, string ends,
        string proposed, string applied)
    {
        VirtualCluster cluster = Start(new(3, minor));
        Member member = cluster[0].Running;
        List<InternalRaftRequest> changes =
        [
            new() { AuthRoleRevokePermission = new() { Role = "u", Key = Bytes("b") } },
            new() { AuthRoleRevokePermission = new() { Role = "u", Key = Bytes("d") } },
            .. ends.Select(end => new InternalRaftRequest
            {
                AuthRoleGrantPermission = new()
                {
                    Name = "u",
                    Perm = new() { PermType = Permission.Types.Type.Readwrite, Key = Bytes("m"), RangeEnd = Bytes($"{end}") },
                },
            }),
        ];
        foreach (InternalRaftRequest change in changes)
        {
            change.Header = HeaderOf("root", member);
            Assert.Equal("done", Propose(cluster, change));
        }

        InternalRaftRequest request = new()
        {
            Txn = new() { Success = { Put("m"), Delete("o", "m") } },
            Header = HeaderOf("u", member),
        };

        Assert.Equal(proposed, Propose(cluster, request));
        Assert.Equal(applied, Apply(cluster, request));
    }

    /// <summary>An entry has no user name if the member that proposed it had not yet applied AuthEnable.</summary>
    [Theory]
    [InlineData(5)]
    [InlineData(7)]
    public void A_LeaseRevoke_entry_without_a_user_name_cannot_delete_keys_if_auth_is_enabled(int minor)
    {
        VirtualCluster cluster = Start(new(3, minor));

        Assert.Equal("etcdserver: user name is empty", Apply(cluster, new() { LeaseRevoke = new() { ID = 7 }, Header = new() }));
        Assert.NotNull(VirtualCluster.Peek(cluster[0], "a"));
    }

    [Fact]
    public void A_cluster_at_version_3_5_rejects_a_put_in_a_nested_transaction_during_a_NOSPACE_alarm()
    {
        VirtualCluster cluster = Start(new(3, 5));
        Member member = cluster[0].Running;
        Propose(cluster, new InternalRaftRequest
        {
            Alarm = new AlarmRequest
            {
                Action = AlarmRequest.Types.AlarmAction.Activate,
                MemberID = 1,
                Alarm = AlarmType.Nospace
            },
        });
        ulong before = member.CommittedIndex;
        var txn = new TxnRequest { Success = { Nested(new() { Success = { Put("b") } }) } };

        Assert.Equal("etcdserver: mvcc: database space exceeded",
            Propose(cluster, new InternalRaftRequest { Txn = txn, Header = HeaderOf("root", member) }));
        Assert.Equal(before, member.CommittedIndex);
    }

    /// <summary>
    /// With auth enabled, Go etcd members reject a LeaseRevoke entry that has no user name, and would keep the lease's keys.
    /// </summary>
    [Fact]
    public void The_leader_revokes_an_expired_lease_in_the_name_of_the_root_user_if_auth_is_enabled()
    {
        VirtualCluster cluster = Start(new(3, 7), "a", "b");
        cluster.RunFor(TimeSpan.FromSeconds(12));

        InternalRaftRequest revoke = Assert.Single(cluster.Leader.Sent.SelectMany(message => message.Entries)
            .Where(entry => entry.Type == EntryType.Normal && entry.Data.Length > 0).DistinctBy(entry => entry.Index)
            .Select(entry => InternalRaftRequest.Parser.ParseFrom(entry.Data.Span)), request => request.LeaseRevoke is not null);
        Assert.Equal(("root", cluster.Leader.Running.Auth.Revision), (revoke.Header.Username, revoke.Header.AuthRevision));
        Assert.All(cluster.Machines, machine => Assert.Null(VirtualCluster.Peek(machine, "a")));
    }

    private static VirtualCluster Start(Version version, params string[] names)
    {
        var cluster = new VirtualCluster(names is [] ? ["one"] : names);
        cluster.Machines.ForEach(machine =>
        {
            machine.CompatVersion = version;
            machine.Start();
        });
        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.IsReady
            && machine.Running.Cluster.Version is not null));
        foreach (string user in (string[])["root", "u"])
        {
            Propose(cluster, new() { AuthRoleAdd = new() { Name = user } });
            Propose(cluster, new() { AuthUserAdd = new() { Name = user, Options = new() { NoPassword = true } } });
            Propose(cluster, new() { AuthUserGrantRole = new() { User = user, Role = user } });
        }

        foreach (string key in (string[])["b", "d"])
        {
            var permission = new Permission
            {
                PermType = key == "b" ? Permission.Types.Type.Readwrite
                : Permission.Types.Type.Write,
                Key = Bytes(key)
            };
            Propose(cluster, new() { AuthRoleGrantPermission = new() { Name = "u", Perm = permission } });
        }

        Propose(cluster, new() { LeaseGrant = new() { ID = 7, TTL = 5 } });
        Propose(cluster, new() { Put = new() { Key = Bytes("a"), Lease = 7 } });
        Propose(cluster, new() { Put = new() { Key = Bytes("c") } });
        Propose(cluster, new() { Compaction = new() { Revision = 3 } });
        Propose(cluster, new() { AuthEnable = new() });
        return cluster;
    }

    private static string Propose(VirtualCluster cluster, InternalRaftRequest request) =>
        OutcomeOf(cluster, cluster[0].Running.ProposeAsync(request, CancellationToken.None));

    /// <summary>Appends a request to the Raft log without validating it first, as another member might do.</summary>
    private static string Apply(VirtualCluster cluster, InternalRaftRequest request)
    {
        ulong id = request.Header.ID = cluster[0].Running.NextRequestId();
        return OutcomeOf(cluster, cluster[0].Running.ProposeRaw(id, request.ToByteArray(), CancellationToken.None));
    }

    private static string OutcomeOf(VirtualCluster cluster, ValueTask<object> proposal)
    {
        try
        {
            cluster.Wait(proposal.AsTask());
            return "done";
        }
        catch (EtcdException refusal)
        {
            return refusal.Message;
        }
    }

    private static RequestHeader HeaderOf(string user, Member member) =>
        new() { Username = user, AuthRevision = member.Auth.Revision };

    private static RequestOp Put(string key, long lease = 0, bool hasPrevious = false) =>
        new() { RequestPut = new PutRequest { Key = Bytes(key), Lease = lease, PrevKv = hasPrevious } };

    private static RequestOp Range(string key, long revision) =>
        new() { RequestRange = new RangeRequest { Key = Bytes(key), Revision = revision } };

    private static RequestOp Delete(string key, string end) =>
        new() { RequestDeleteRange = new DeleteRangeRequest { Key = Bytes(key), RangeEnd = Bytes(end) } };

    private static RequestOp Nested(TxnRequest txn) => new() { RequestTxn = txn };

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
