namespace Quorate.Client.Tests;

/// <summary>Tests TransactAsync, which reruns the caller's function after a conflict (software transactional memory).</summary>
public sealed class TransactTests : MemberTests
{
    [Theory]
    [InlineData(Isolation.SerializableSnapshot)]
    [InlineData(Isolation.Serializable)]
    [InlineData(Isolation.RepeatableReads)]
    public async Task Concurrent_read_modify_write_transactions_lose_no_update(Isolation isolation)
    {
        await Etcd.PutAsync("from", "1000");
        await Task.WhenAll(Enumerable.Range(0, 4).Select(async _ =>
        {
            for (int round = 0; round < 10; round++)
            {
                await Etcd.TransactAsync(async work =>
                {
                    int from = int.Parse((await work.GetAsync("from")).ToString()!);
                    int to = int.Parse((await work.GetAsync("to"))?.ToString() ?? "0");
                    work.Put("from", $"{from - 1}");
                    work.Put("to", $"{to + 1}");
                }, isolation);
            }
        }));
        Assert.Equal(("960", "40"), ((await Etcd.GetAsync("from"))!.ValueText, (await Etcd.GetAsync("to"))!.ValueText));
    }

    [Fact]
    public async Task Parallel_reads_of_a_transaction_see_one_revision_while_the_keys_change()
    {
        string[] keys = [.. Enumerable.Range(0, 30).Select(number => $"k{number}")];
        for (int round = 0; round < 100; round++)
        {
            EtcdTransaction change = new EtcdTransaction().Then([.. keys.Select(key => Operation.Put(key, $"{round}"))]);
            Task? changing = null;
            await Etcd.TransactAsync(async work =>
            {
                changing ??= Etcd.CommitAsync(change);
                EtcdBytes?[] values = await Task.WhenAll(keys.Select(key => Task.Run(() => work.GetAsync(key))));
                Assert.Single(values.Distinct());
                await changing;
                work.Put("copy", values[0] ?? "");
            });
            Assert.Equal($"{round}", (await Etcd.GetAsync("copy"))!.ValueText);
        }
    }

    /// <summary>Also checks that the transaction sees its own writes.</summary>
    [Fact]
    public async Task TransactAsync_reads_all_keys_at_a_single_revision()
    {
        await Etcd.PutAsync("a", "1");
        await Etcd.PutAsync("b", "1");
        int runs = 0;
        string seen = await Etcd.TransactAsync(async work =>
        {
            string a = (await work.GetAsync("a")).ToString()!;
            if (runs++ == 0)
            {
                await Etcd.CommitAsync(new EtcdTransaction().Then(Operation.Put("a", "2"), Operation.Put("b", "2")));
            }

            string b = (await work.GetAsync("b")).ToString()!;
            Assert.Equal(a, b);
            work.Put("c", a + b);
            work.Delete("a");
            Assert.Null(await work.GetAsync("a"));
            return (await work.GetAsync("c")).ToString()!;
        });
        Assert.Equal((2, "22"), (runs, seen));
        Assert.Null(await Etcd.GetAsync("a"));
        Assert.Equal("22", (await Etcd.GetAsync("c"))!.ValueText);
    }

    [Fact]
    public async Task A_write_conflict_causes_a_retry_under_SerializableSnapshot_but_not_Serializable()
    {
        async Task<int> RunsAsync(Isolation isolation)
        {
            int runs = 0;
            await Etcd.TransactAsync(async work =>
            {
                await work.GetAsync("read");
                if (runs++ == 0)
                {
                    await Etcd.PutAsync("written", "by another");
                }

                work.Put("written", "here");
            }, isolation);
            return runs;
        }

        Assert.Equal(2, await RunsAsync(Isolation.SerializableSnapshot));
        Assert.Equal(1, await RunsAsync(Isolation.Serializable));
    }

    [Theory]
    [InlineData(Isolation.SerializableSnapshot, 2)]
    [InlineData(Isolation.RepeatableReads, 2)]
    [InlineData(Isolation.ReadCommitted, 1)]
    public async Task A_fenced_transaction_is_retried_after_a_conflict_and_fails_without_its_lock(Isolation isolation, int needed)
    {
        EtcdClient client = Etcd.InNamespace("app/");
        await using EtcdLock held = await client.LockAsync("lock");
        int runs = 0;
        Task WriteAsync(string value) => client.TransactAsync(async work =>
        {
            work.Require(Condition.IsMissing("other"));
            for (int repeated = 0; repeated < 200; repeated++)
            {
                work.Require(held.IsHeld);
            }

            await work.GetAsync("k");
            Assert.InRange(++runs, 1, needed + 1);
            if (runs == 1)
            {
                await client.PutAsync("k", "conflict");
            }

            work.Put("k", value);
        }, isolation);

        await WriteAsync("held");
        Assert.Equal(needed, runs);
        await client.DeleteAsync(held.Key);
        Assert.Equal(held.IsHeld, (await Assert.ThrowsAsync<EtcdConditionException>(() => WriteAsync("lost"))).Condition);
        Assert.Equal("held", (await client.GetAsync("k"))!.ValueText);
    }

    [Fact]
    public async Task A_leader_that_learns_of_its_loss_from_a_fenced_transaction_campaigns_again()
    {
        await using HoldingProxy proxy = await HoldingProxy.StartAsync(Etcd);
        proxy.SilencesWatches = true;
        await using EtcdClient client = proxy.Connect();
        int terms = 0;
        await client.RunAsLeaderAsync("primary", "me", (leadership, _) => client.TransactAsync(async work =>
        {
            work.Require(leadership.IsHeld);
            work.Put("term", $"{++terms}");
            if (terms == 1)
            {
                await proxy.HasWatch.Task;
                await Etcd.DeleteAsync(leadership.Key);
            }
        }));
        Assert.Equal("2", (await Etcd.GetAsync("term"))!.ValueText);
    }
}
