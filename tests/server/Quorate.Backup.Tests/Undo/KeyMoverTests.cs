using Google.Protobuf;
using Quorate.Admin.Moving;
using Quorate.Admin.Undo;
using Quorate.Client;

namespace Quorate.Backup.Tests.Undo;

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
        await Assert.ThrowsAsync<PlanStoppedException>(() => mover.WriteAsync(plan.Revision, plan.Digest, isAtOnce: false, _ =>
        {
            done++;
            Interfere();
        }, default));
        IReadOnlyList<EtcdPair> left = await etcd.Client.GetPrefixAsync("/p/");
        Assert.Equal((copies, sources), ((await etcd.Client.GetPrefixAsync("/q/")).Count, left.Count));

        plan = await PlanAsync(mover);
        Assert.True(await mover.WriteAsync(plan.Revision, plan.Digest, isAtOnce: false, _ => { }, default));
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
        Assert.True(await mover.WriteAsync(plan.Revision, plan.Digest, plan.FitsTransaction, _ => { }, default));
        Assert.Equal(($"{expected} /z=1", before + revisions + 1), (await etcd.StateAsync(), await etcd.PutAsync("/z=1")));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(101)]
    [InlineData(200)]
    public async Task A_request_that_is_sent_again_finishes_a_rename_wherever_the_first_one_ended(int steps)
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.PutManyAsync(100);
        string expected = (await etcd.StateAsync()).Replace("/p/", "/q/", StringComparison.Ordinal);
        var mover = new KeyMover(etcd.Client, s_rename);
        MovePlan plan = await PlanAsync(mover);
        await Assert.ThrowsAsync<IOException>(() => mover.WriteAsync(plan.Revision, plan.Digest, isAtOnce: false,
            _ => steps = steps > 1 ? steps - 1 : throw new IOException("the connection has ended"), default));
        Assert.True(await mover.WriteAsync(plan.Revision, plan.Digest, isAtOnce: false, _ => { }, default));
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
        Assert.Matches("(?s)limited to 139 keys, and needs 140.*its quota is 9000000",
            string.Concat((await PlanAsync(new KeyMover(etcd.Client, s_rename))).Obstacles));
    }

    private static Task<MovePlan> PlanAsync(KeyMover mover) => mover.PlanAsync(earlier: null, _ => Task.CompletedTask, default);
}
