namespace Quorate.Client.Tests;

public sealed class NamespaceTests : MemberTests
{
    [Fact]
    public async Task A_namespace_transparently_adds_its_prefix_to_keys()
    {
        EtcdClient inner = Etcd.InNamespace("app/");
        await Etcd.PutAsync("app0", "outside");
        await inner.PutAsync("k", "1");
        Assert.Equal("1", (await Etcd.GetAsync("app/k"))!.ValueText);
        Assert.Equal("k", (await inner.GetAsync("k"))!.KeyText);
        Assert.Equal(["k"], (await inner.GetPrefixAsync("")).Select(pair => pair.KeyText));
        Assert.Equal(1, await inner.CountAsync(KeyRange.From("a")));
        EtcdClient deeper = inner.InNamespace("more/");
        await deeper.PutAsync("k", "2");
        Assert.Equal("2", (await Etcd.GetAsync("app/more/k"))!.ValueText);
        Assert.Equal(2, await inner.DeleteAsync(KeyRange.All));
        Assert.Equal(["app0"], (await Etcd.GetPrefixAsync("")).Select(pair => pair.KeyText));
    }

    [Fact]
    public async Task A_namespace_applies_its_prefix_to_all_keys_in_a_transaction_including_nested_transactions()
    {
        EtcdClient inner = Etcd.InNamespace("app/");
        TransactionResult result = await inner.CommitAsync(new EtcdTransaction()
            .If(Condition.IsMissing("k"))
            .Then(Operation.Put("k", "1"), Operation.Get(KeyRange.All),
                Operation.Nested(new EtcdTransaction().If(Condition.IsMissing("k")).Then(Operation.Put("n", "2"))),
                Operation.Delete("gone")));
        Assert.True(result.Succeeded);
        Assert.Equal("k", result.Results[1].Pairs[0].KeyText);
        Assert.Equal(["app/k", "app/n"], (await Etcd.GetPrefixAsync("")).Select(pair => pair.KeyText));
        result = await inner.CommitAsync(new EtcdTransaction().Then(Operation.Delete(KeyRange.All, withPrevious: true)));
        Assert.Equal(["k", "n"], result.Results[0].Pairs.Select(pair => pair.KeyText));
    }

    [Fact]
    public async Task A_namespace_applies_its_prefix_to_the_keys_of_watches_and_locks_and_leases()
    {
        EtcdClient inner = Etcd.InNamespace("app/");
        long revision = await Etcd.PutAsync("other", "0");
        await using EtcdSession session = await inner.OpenSessionAsync();
        EtcdLock held = await session.LockAsync("build");
        Assert.Equal($"build/{session.LeaseId:x}", held.Key);
        Assert.NotNull(await Etcd.GetAsync("app/" + held.Key));
        LeaseInfo lease = (await inner.GetLeaseAsync(session.LeaseId, withKeys: true))!;
        Assert.Equal([held.Key], lease.Keys.Select(key => key.ToString()));
        await foreach (WatchBatch batch in inner.WatchAsync(KeyRange.All, new WatchOptions { StartRevision = revision }))
        {
            Assert.Equal(held.Key, batch.Events[0].Pair.KeyText);
            break;
        }
    }
}
