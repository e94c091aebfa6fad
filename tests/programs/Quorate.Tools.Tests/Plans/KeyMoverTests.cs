using Google.Protobuf;
using Grpc.Core;
using Quorate.Admin.Moving;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.Protocol;

namespace Quorate.Tools.Tests.Plans;

/// <summary>Renames /p/ to /q/ while somebody else writes.</summary>
public sealed class KeyMoverTests
{
    private static readonly KeyMove s_rename =
        new(ByteString.CopyFromUtf8("/p/"), ByteString.CopyFromUtf8("/q/"), IsPrefix: true, IsRename: true);

    /// <summary>The member's limit leads to transactions of 17 or 18 keys. Steps 1 to 70 copy, and later ones delete.</summary>
    [Theory]
    [InlineData(0, "/p/0069=new", 0, 70)]
    [InlineData(0, "/p/0069", 0, 69)]
    [InlineData(0, "/p/new=new", 0, 71)]
    [InlineData(0, "/q/0069=new", 1, 70)]
    [InlineData(1, "/p/0040=new", 35, 70)]
    [InlineData(1, "/q/0040=new", 36, 70)]
    [InlineData(1, "/q/0000=new", 70, 70)]
    [InlineData(1, "/p/0000", 70, 69)]
    [InlineData(1, "/p/new=new", 70, 71)]
    [InlineData(71, "/q/0020", 69, 53)]
    [InlineData(71, "/p/0020=new", 70, 53)]
    public async Task A_change_stops_a_rename_without_a_loss_and_a_new_plan_finishes_it(int step, string change, int copies,
        int sources)
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync(("max-txn-ops", "40"));
        await etcd.PutManyAsync(70);
        var mover = new KeyMover(etcd.Client, s_rename);
        MovePlan plan = await PlanAsync(mover);
        int done = 0;
        Interfere();
        await Assert.ThrowsAsync<PlanStoppedException>(() => WriteAsync(mover, plan, isAtOnce: false, _ =>
        {
            done++;
            Interfere();
        }));
        IReadOnlyList<EtcdPair> left = await etcd.Client.GetPrefixAsync("/p/");
        Assert.Equal((copies, sources), ((await etcd.Client.GetPrefixAsync("/q/")).Count, left.Count));

        mover = new KeyMover(etcd.Client, s_rename with { Overwrites = true });
        plan = await PlanAsync(mover);
        Assert.True(await WriteAsync(mover, plan, isAtOnce: false));
        string state = await etcd.StateAsync();
        Assert.DoesNotContain("/p/", state);
        Assert.All(left, pair => Assert.Contains($"/q/{pair.KeyText[3..]}={pair.ValueText}", state));

        void Interfere()
        {
            if (done == step)
            {
                (change.Contains('=') ? etcd.PutAsync(change) : (Task)etcd.Client.DeleteAsync(change)).GetAwaiter().GetResult();
            }
        }
    }

    [Theory]
    [InlineData(63, 1)]
    [InlineData(200, 8)]
    public async Task A_plan_outlives_a_compaction_and_a_small_one_takes_one_revision(int count, int revisions)
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.PutManyAsync(count);
        string expected = (await etcd.StateAsync()).Replace("/p/", "/q/", StringComparison.Ordinal);
        var mover = new KeyMover(etcd.Client, s_rename);
        MovePlan plan = await PlanAsync(mover);
        long before = await etcd.PutAsync("/z=1", "/z=1");
        await etcd.Client.CompactAsync(before);
        Assert.True(await WriteAsync(mover, plan, plan.FitsTransaction));
        Assert.Equal(($"{expected} /z=1", before + revisions + 1), (await etcd.StateAsync(), await etcd.PutAsync("/z=1")));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(100)]
    [InlineData(101)]
    [InlineData(200)]
    public async Task A_request_that_is_sent_again_finishes_a_rename_wherever_the_first_one_ended(int steps)
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.PutManyAsync(100);
        string expected = (await etcd.StateAsync()).Replace("/p/", "/q/", StringComparison.Ordinal);
        var mover = new KeyMover(etcd.Client, s_rename) { MayBeRepeated = true };
        MovePlan plan = await PlanAsync(mover);
        await InterruptAsync(mover, plan, steps);
        Assert.True(await WriteAsync(mover, plan, isAtOnce: false));
        Assert.Equal(expected, await etcd.StateAsync());
    }

    [Fact]
    public async Task A_rename_needs_room_for_both_names_even_where_only_the_metrics_tell_the_quota()
    {
        await using UndoCluster etcd =
            await UndoCluster.StartAsync(("compat-version", "3.5"), ("quota-backend-bytes", "9000000"));
        await etcd.PutManyAsync(70, new string('v', 70_000));

        // The size of a database counts only what is committed, and a snapshot waits for a commit.
        await etcd.Client.SaveSnapshotAsync(Stream.Null);
        await etcd.Client.SetLimitAsync(LimitKind.Keys, "/", 139);
        (_, PlanReview review) = await new KeyMover(etcd.Client, s_rename).PlanAsync(null, _ => Task.CompletedTask, default);
        Assert.Matches("(?s)limited to 139 keys, and needs 140.*its quota is 9000000",
            string.Concat(await review.FindObstaclesAsync(isPreview: true, default)));
    }

    /// <summary>Steps 1 to 100 copy. Steps 101 to 150 delete in one transaction, and the others in a second one.</summary>
    [Theory]
    [InlineData(100, "/p/0000", "/p/0001")]
    [InlineData(101, "/p/0064", "/p/0065")]
    [InlineData(101, "/p/0099", "/p/0100")]
    [InlineData(101, "/p/0050", "/p/0100")]
    public async Task A_source_that_somebody_else_deletes_stops_a_rename_which_names_its_copy(int step, string first, string end)
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.PutManyAsync(100);
        var mover = new KeyMover(etcd.Client, s_rename);
        MovePlan plan = await PlanAsync(mover);
        PlanStoppedException error = await Assert.ThrowsAsync<PlanStoppedException>(() => WriteAsync(mover, plan, false, _ =>
        {
            if (--step == 0)
            {
                etcd.Client.DeleteAsync(KeyRange.Between(first, end)).GetAwaiter().GetResult();
            }
        }));
        Assert.Equal($"somebody has deleted \"{first}\" meanwhile, and its copy \"/q/{first[3..]}\" remains", error.Message);
        Assert.Equal(100, await etcd.Client.CountAsync(KeyRange.Prefix("/q/")));
    }

    /// <summary>Steps 1 to 100 copy, and steps 101 to 150 delete in one transaction.</summary>
    [Theory]
    [InlineData(100, "/p/0000", 1)]
    [InlineData(101, "/p/005", 60)]
    public async Task A_resumed_rename_counts_the_first_sources_if_they_are_gone(int steps, string deleted, int gone)
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.PutManyAsync(100);
        string expected = (await etcd.StateAsync()).Replace("/p/", "/q/", StringComparison.Ordinal);
        var mover = new KeyMover(etcd.Client, s_rename) { MayBeRepeated = true };
        MovePlan plan = await PlanAsync(mover);
        await InterruptAsync(mover, plan, steps);
        await etcd.Client.DeleteAsync(KeyRange.Prefix(deleted));

        (MovePlan rest, _) = await mover.PlanAsync(plan.Revision, _ => Task.CompletedTask, default);
        Assert.True(await mover.ContinuesAsync(rest, plan.Digest, default));
        Assert.Contains($"Sources that are gone already, and whose copies stay: {gone}.", rest.Notes());
        Assert.True(await WriteAsync(mover, plan, isAtOnce: false));
        Assert.Equal(expected, await etcd.StateAsync());
    }

    [Fact]
    public async Task A_resumed_rename_refuses_a_source_that_was_deleted_before_the_last_copy_until_its_copy_is_deleted()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.PutManyAsync(3);
        var mover = new KeyMover(etcd.Client, s_rename) { MayBeRepeated = true };
        MovePlan plan = await PlanAsync(mover);
        await etcd.PutAsync("/q/0000=v", "/q/0001=v");
        await etcd.Client.DeleteAsync("/p/0000");
        await etcd.PutAsync("/q/0002=v");

        PlanStoppedException error = await Assert.ThrowsAsync<PlanStoppedException>(() => WriteAsync(mover, plan, false));
        Assert.EndsWith("its copy \"/q/0000\" remains", error.Message);
        await etcd.Client.DeleteAsync("/q/0000");
        Assert.True(await WriteAsync(mover, plan, isAtOnce: false));
        Assert.Equal("/q/0001=v /q/0002=v", await etcd.StateAsync());
    }

    [Fact]
    public async Task A_rename_of_Kubernetes_objects_resumes_between_its_deletions()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.PutManyAsync(3, "k8s\0");
        var mover = new KeyMover(etcd.Client, s_rename) { MayBeRepeated = true };
        MovePlan plan = await PlanAsync(mover);
        await InterruptAsync(mover, plan, 4);

        Assert.True(await WriteAsync(mover, plan, isAtOnce: false));
        Assert.Equal(["/q/0000", "/q/0001", "/q/0002"], (await etcd.Client.GetPrefixAsync("/")).Select(pair => pair.KeyText));
    }

    [Fact]
    public async Task A_lease_that_ends_while_a_rename_deletes_takes_both_names_and_stops_nothing()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.PutManyAsync(100);
        await etcd.Client.GrantLeaseAsync(TimeSpan.FromHours(1), 7);

        // This key begins the second transaction of deletions, so it has been read when the first one is reported.
        await etcd.Client.PutAsync("/p/0049/lock", "", lease: 7);
        var mover = new KeyMover(etcd.Client, s_rename);
        int done = 0;
        Assert.True(await WriteAsync(mover, await PlanAsync(mover), isAtOnce: false, _ =>
        {
            if (++done == 102)
            {
                etcd.Client.RevokeLeaseAsync(7).GetAwaiter().GetResult();
            }
        }));
        Assert.Equal(100, await etcd.Client.CountAsync(KeyRange.Prefix("/q/")));
        Assert.Equal(100, await etcd.Client.CountAsync(KeyRange.All));
    }

    [Fact]
    public async Task A_deletion_whose_response_is_lost_is_not_taken_for_that_of_somebody_else()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.PutManyAsync(100);
        var forgetful = new ForgetfulMember(etcd.Client);
        await using FakeServer server = await FakeServer.StartAsync(forgetful);
        await using var client = new EtcdClient(Patient.Options with { Endpoints = [server.Endpoint] });
        var mover = new KeyMover(client, s_rename);
        Assert.True(await WriteAsync(mover, await PlanAsync(mover), isAtOnce: false));
        Assert.Equal((2, 100), (forgetful.Lost, await etcd.Client.CountAsync(KeyRange.All)));
    }

    private static async Task<MovePlan> PlanAsync(KeyMover mover) =>
        (await mover.PlanAsync(earlier: null, _ => Task.CompletedTask, default)).Plan;

    private static Task<IOException> InterruptAsync(KeyMover mover, MovePlan plan, int steps) =>
        Assert.ThrowsAsync<IOException>(() => WriteAsync(mover, plan, isAtOnce: false,
            _ => steps = steps > 1 ? steps - 1 : throw new IOException("the connection has ended")));

    private static Task<bool> WriteAsync(KeyMover mover, MovePlan plan, bool isAtOnce, Action<PlanStep>? report = null) =>
        mover.WriteAsync(plan.Revision, plan.Digest, isAtOnce, mover.CreateWriter(report ?? (_ => { })), default);

    /// <summary>Passes calls on, and reports a timeout for each deletion that has succeeded.</summary>
    private sealed class ForgetfulMember(EtcdClient member) : KV.KVBase
    {
        public int Lost { get; private set; }

        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context) =>
            member.CallAsync(request, EtcdClient.StartRange, isRead: true, default);

        public override async Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
        {
            if (request.Compare.Count > 128)
            {
                throw new RpcException(new(StatusCode.InvalidArgument, "etcdserver: too many operations in txn request"));
            }

            TxnResponse response = await member.CallAsync(request, EtcdClient.StartTxn, isRead: false, default);
            if (response.Succeeded && request.Success[0].RequestDeleteRange is not null)
            {
                Lost++;
                throw new RpcException(new(StatusCode.Unavailable, "etcdserver: request timed out"));
            }

            return response;
        }
    }
}
