using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// What members of different patch releases judge differently does not get into the log (spec 04 §7.6). The rules of this
/// server's own version are applied to an entry all the same.
/// </summary>
public sealed class ProposalRulesTests
{
    private const string Denied = "etcdserver: permission denied";

    /// <summary>Requests by user u, who may write b and d; lease 7 has the key a of root.</summary>
    public static TheoryData<string, TxnRequest, string, bool> Transactions => new()
    {
        { "a future range", new() { Success = { Put("b"), Range("b", 99) } },
            "etcdserver: mvcc: required revision is a future revision", false },
        {
            "a compacted range in the other branch of a nested transaction",
            new() { Success = { Put("b"), Nested(new() { Failure = { Range("b", 1) } }) } },
            "etcdserver: mvcc: required revision has been compacted", false
        },
        { "a lease of others", new() { Success = { Put("b", lease: 7) } }, Denied, false },
        { "a nested lease of others", new() { Success = { Nested(new() { Success = { Put("b", lease: 7) } }) } }, Denied, false },
        { "a key before that may not be read", new() { Success = { Put("d", hasPrevious: true) } }, Denied, false },
        { "a deletion that ends below its key", new() { Success = { Put("b"), Delete("d", "b") } }, Denied, true },
    };

    [Theory]
    [MemberData(nameof(Transactions))]
    public void A_transaction_on_which_members_disagree_is_not_proposed(string what, TxnRequest txn, string refusal,
        bool isNeverProposed)
    {
        foreach (Version version in (Version[])[new(3, 5), new(3, 7)])
        {
            VirtualCluster cluster = Start(version);
            Server.Replication.Member member = cluster[0].Running;
            ulong before = member.CommittedIndex;
            bool mayPropose = version.Minor == 7 && !isNeverProposed;

            string answer = Ask(cluster, new InternalRaftRequest { Txn = txn, Header = By("u", member) });

            Assert.True(before + (mayPropose ? 1UL : 0) == member.CommittedIndex,
                $"{what}, {version}: {member.CommittedIndex - before} entries");
            Assert.True(mayPropose || (answer == refusal && VirtualCluster.Peek(cluster[0], "b") is null),
                $"{what}, {version}: {answer}");
        }
    }

    [Fact]
    public void A_nested_put_without_space_is_not_proposed_beside_old_members()
    {
        VirtualCluster cluster = Start(new(3, 5));
        Server.Replication.Member member = cluster[0].Running;
        Ask(cluster, new InternalRaftRequest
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
            Ask(cluster, new InternalRaftRequest { Txn = txn, Header = By("root", member) }));
        Assert.Equal(before, member.CommittedIndex);
    }

    /// <summary>Members of etcd refuse an expiry in nobody's name, and keep the keys.</summary>
    [Fact]
    public void A_lease_expires_in_the_name_of_root_while_auth_is_on()
    {
        VirtualCluster cluster = Start(new(3, 7), "a", "b");
        cluster.RunFor(TimeSpan.FromSeconds(12));

        InternalRaftRequest revoke = Assert.Single(cluster.Leader.Sent.SelectMany(message => message.Entries)
            .Where(entry => entry.Type == Raft.EntryType.Normal && entry.Data.Length > 0).DistinctBy(entry => entry.Index)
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
            Ask(cluster, new() { AuthRoleAdd = new() { Name = user } });
            Ask(cluster, new() { AuthUserAdd = new() { Name = user, Options = new() { NoPassword = true } } });
            Ask(cluster, new() { AuthUserGrantRole = new() { User = user, Role = user } });
        }

        foreach (string key in (string[])["b", "d"])
        {
            var permission = new Permission
            {
                PermType = key == "b" ? Permission.Types.Type.Readwrite
                : Permission.Types.Type.Write,
                Key = Bytes(key)
            };
            Ask(cluster, new() { AuthRoleGrantPermission = new() { Name = "u", Perm = permission } });
        }

        Ask(cluster, new() { LeaseGrant = new() { ID = 7, TTL = 5 } });
        Ask(cluster, new() { Put = new() { Key = Bytes("a"), Lease = 7 } });
        Ask(cluster, new() { Put = new() { Key = Bytes("c") } });
        Ask(cluster, new() { Compaction = new() { Revision = 3 } });
        Ask(cluster, new() { AuthEnable = new() });
        return cluster;
    }

    private static string Ask(VirtualCluster cluster, InternalRaftRequest request)
    {
        try
        {
            cluster.Wait(cluster[0].Running.ProposeAsync(request, CancellationToken.None).AsTask());
            return "done";
        }
        catch (EtcdException refusal)
        {
            return refusal.Message;
        }
    }

    private static RequestHeader By(string user, Server.Replication.Member member) =>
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
