using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;
using Quorate.Protocol.Elections;
using Quorate.Protocol.Locks;
using Quorate.Raft.Messages;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>Locks, elections and leased writes pay for a read barrier only where it prevents something.</summary>
public sealed class BarrierTests
{
    private const long Lease = 7;

    private readonly VirtualCluster _cluster = new("a", "b", "c");
    private readonly List<RequestOp> _otherOperations = [];
    private (string, string)[] _login = [];

    public static TheoryData<string, (int, string)> Cases => new MatrixTheoryData<string, (int, string)>(
        ["lock/lock", "election/campaign", "kv/txn"], [(5, ""), (5, "root"), (7, "u")]);

    private VirtualMember Follower => _cluster.Machines.First(machine => !machine.Running.IsLeader);

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task An_uncontended_call_needs_no_barrier(string path, (int Minor, string User) setting)
    {
        Start(setting.Minor, setting.User);
        int before = CountBarriers();

        Assert.Equal("", await FinishAsync(CallAsync(path, "own")));
        Assert.Equal(before, CountBarriers());
    }

    [Fact]
    public async Task A_lagging_member_does_not_refuse_a_lock_that_was_just_permitted()
    {
        Start(minor: 7, "u");

        Assert.Equal("", await CallBehindAsync(Permit("new"), "lock/lock", "new"));
    }

    [Fact]
    public async Task A_lagging_member_grants_no_lock_whose_permission_was_just_revoked()
    {
        Start(minor: 7, "u");
        var revocation = new InternalRaftRequest { AuthUserRevokeRole = new() { Name = "u", Role = "u" } };

        Assert.Equal(EtcdErrors.AuthOldRevision.Message, await CallBehindAsync(revocation, "lock/lock", "own"));
    }

    /// <summary>Up to 3.6, Go members that have not proposed the entry would apply its put, and the proposer would not.</summary>
    [Fact]
    public async Task A_lagging_member_does_not_propose_a_transaction_whose_revision_was_just_compacted()
    {
        Start(minor: 5, "");
        Apply(new() { Put = new() { Key = Bytes("own") } });
        ulong before = Follower.Running.CommittedIndex;
        _otherOperations.Add(new() { RequestRange = new() { Key = Bytes("own"), Revision = 1 } });

        string error = await CallBehindAsync(new() { Compaction = new() { Revision = 2 } }, "kv/txn", "own");

        Assert.Equal((EtcdErrors.Compacted.Message, before + 1), (error, Follower.Running.CommittedIndex));
    }

    [Fact]
    public async Task A_lagging_member_does_not_propose_a_transaction_whose_kept_values_have_just_grown_too_large()
    {
        Start(minor: 7, "");
        ByteString[] keys = [.. Enumerable.Range(0, 17).Select(number => Bytes($"{number}"))];
        ByteString value = ByteString.CopyFrom(new byte[1 << 20]);
        Array.ForEach(keys[1..], key => Apply(new() { Put = new() { Key = key, Value = value } }));
        _otherOperations.AddRange(keys.Select(key => new RequestOp { RequestPut = new() { Key = key, IgnoreValue = true } }));

        Assert.EndsWith("16 MiB of values",
            await CallBehindAsync(new() { Put = new() { Key = keys[0], Value = value } }, "kv/txn", "own"));
    }

    /// <summary>Members before 3.5.30 would apply the entry, and later ones would not.</summary>
    [Fact]
    public async Task A_lagging_member_does_not_propose_a_transaction_whose_lease_has_just_got_a_forbidden_key()
    {
        Start(minor: 5, "u");
        ulong before = Follower.Running.CommittedIndex;

        string error = await CallBehindAsync(new() { Put = new() { Key = Bytes("secret"), Lease = Lease } }, "kv/txn", "own");

        Assert.Equal(("etcdserver: permission denied", before + 1), (error, Follower.Running.CommittedIndex));
    }

    [Fact]
    public async Task A_lagging_member_does_not_grant_a_lock_to_a_waiter_whose_lease_has_ended()
    {
        Start(minor: 7, "");
        Apply(new() { Put = new() { Key = Bytes("own/holder") } });
        Task<(int, string)> call = CallAsync("lock/lock", "own");
        await SettleUntilAsync(() => Follower.Running.Watches.WatcherCount == 2);

        // The follower learns that the holder has left, but not that the lease has ended since.
        Follower.MayRun = loop => loop != "applier";
        Apply(new() { DeleteRange = new() { Key = Bytes("own/holder") } });
        _cluster.Loses = message => message.To == Follower.Running.Id && message.Type == MessageType.App;
        Apply(new() { LeaseRevoke = new() { ID = Lease } });
        int before = CountBarriers();
        Follower.MayRun = null;
        await SettleUntilAsync(() => call.IsCompleted || CountBarriers() > before);
        _cluster.Loses = null;
        _cluster.Until(() => !Follower.Running.Leases.Exists(Lease));

        Assert.Equal(EtcdErrors.SessionExpired.Message, await FinishAsync(call));
    }

    private static InternalRaftRequest Permit(string name) => new()
    {
        AuthRoleGrantPermission = new()
        {
            Name = "u",
            Perm = new() { PermType = Permission.Types.Type.Readwrite, Key = Bytes(name), RangeEnd = Bytes(name + "0") },
        },
    };

    private void Start(int minor, string user)
    {
        _cluster.Machines.ForEach(machine => machine.CompatVersion = new Version(3, minor));
        _cluster.Machines.ForEach(machine => machine.Start());
        _cluster.Until(() =>
            _cluster.Machines.TrueForAll(machine => machine.Running is { IsReady: true, Cluster.Version: not null }));
        Apply(new() { LeaseGrant = new() { ID = Lease, TTL = 600 } });
        if (user == "")
        {
            return;
        }

        foreach (string name in (string[])["root", "u"])
        {
            Apply(new() { AuthRoleAdd = new() { Name = name } });
            Apply(new() { AuthUserAdd = new() { Name = name, HashedPassword = "aGFzaA==" } });
            Apply(new() { AuthUserGrantRole = new() { User = name, Role = name } });
        }

        Apply(Permit("own"));
        Apply(new() { AuthEnable = new() });
        object login = Apply(new() { Authenticate = new() { Name = user, SimpleToken = "abcdefghijklmnop" } });
        _login = [("token", ((AuthenticateResponse)login).Token)];
    }

    private object Apply(InternalRaftRequest request)
    {
        request.Header = _cluster.Leader.Running.Auth.HeaderOfRoot();
        return _cluster.Wait(_cluster.Leader.Running.ProposeAsync(request, CancellationToken.None).AsTask());
    }

    private int CountBarriers() => Follower.Sent.Count(message => message.Type == MessageType.ReadIndex);

    /// <summary>Calls the follower before it has applied an acknowledged change. Returns the text of the error.</summary>
    private Task<string> CallBehindAsync(InternalRaftRequest change, string path, string name)
    {
        Follower.MayRun = loop => loop != "applier";
        Apply(change);
        Task<(int, string)> call = CallAsync(path, name);
        _cluster.Settle();
        Follower.MayRun = null;
        return FinishAsync(call);
    }

    private Task<(int, string)> CallAsync(string path, string name)
    {
        var put = new RequestOp { RequestPut = new() { Key = Bytes(name), Lease = Lease } };
        IMessage request = path switch
        {
            "lock/lock" => new LockRequest { Name = Bytes(name), Lease = Lease },
            "election/campaign" => new CampaignRequest { Name = Bytes(name), Lease = Lease },
            _ => new TxnRequest { Success = { put, _otherOperations } },
        };
        return new VirtualServices(Follower).CallAsync($"/v3/{path}", request, _login);
    }

    private async Task<string> FinishAsync(Task<(int, string Text)> call)
    {
        await SettleUntilAsync(() => call.IsCompleted);
        return (await call).Text;
    }

    /// <summary>Sorted ranges run on real threads, so virtual time stands still meanwhile.</summary>
    private Task SettleUntilAsync(Func<bool> condition) => Eventually.HoldsAsync(() =>
    {
        _cluster.Settle();
        Follower.Running.Watches.Dispatch();
        return condition();
    });
}
