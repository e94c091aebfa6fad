namespace Quorate.Client.Tests;

public sealed class KeyTests : MemberTests
{
    [Fact]
    public async Task Binary_keys_and_values_can_be_put_read_and_deleted()
    {
        byte[] key = [0xff, 0, 1], value = [0, 0xc3, 0x28];
        long revision = await Etcd.PutAsync(key, value);
        EtcdPair pair = (await Etcd.GetAsync(key))!;
        Assert.Equal(value, pair.Value.ToArray());
        Assert.Equal((revision, revision, 1), (pair.CreateRevision, pair.ModRevision, pair.Version));
        Assert.Null(await Etcd.GetAsync("nothing"));
        Assert.Equal(1, await Etcd.DeleteAsync((EtcdBytes)key));
        Assert.Equal(0, await Etcd.DeleteAsync((EtcdBytes)key));
    }

    [Fact]
    public async Task KeyRange_Prefix_From_and_Between_select_exactly_the_matching_keys()
    {
        byte[] high = [0xff], higher = [0xff, 0xff];
        foreach (EtcdBytes key in (EtcdBytes[])["a", "a/1", "a/2", "a0", "b", high, higher])
        {
            await Etcd.PutAsync(key, "");
        }

        Assert.Equal(["a/1", "a/2"], (await Etcd.GetPrefixAsync("a/")).Select(pair => pair.KeyText));
        Assert.Equal(2, await Etcd.CountAsync(KeyRange.Prefix(high)));
        Assert.Equal(7, await Etcd.CountAsync(KeyRange.Prefix("")));
        Assert.Equal(7, await Etcd.CountAsync(KeyRange.All));
        Assert.Equal(4, await Etcd.CountAsync(KeyRange.From("a0")));
        Assert.Equal(3, await Etcd.CountAsync(KeyRange.Between("a/1", "b")));
    }

    [Fact]
    public async Task Paginated_ReadAll_returns_all_keys_at_one_revision_despite_concurrent_writes()
    {
        for (int number = 0; number < 10; number++)
        {
            await Etcd.PutAsync($"page/{number}", "old");
        }

        List<string> read = [];
        await foreach (EtcdPair pair in Etcd.ReadAllAsync(KeyRange.Prefix("page/"), pageSize: 3))
        {
            read.Add($"{pair.KeyText}={pair.ValueText}");
            await Etcd.PutAsync("page/5", "new");
            await Etcd.DeleteAsync("page/7");
        }

        Assert.Equal(Enumerable.Range(0, 10).Select(number => $"page/{number}=old"), read);
    }

    [Fact]
    public async Task A_range_request_honours_the_options_SortBy_Descending_Limit_and_KeysOnly()
    {
        await Etcd.PutAsync("r/1", "c");
        await Etcd.PutAsync("r/2", "b");
        await Etcd.PutAsync("r/3", "a");
        RangeResult result = await Etcd.RangeAsync(KeyRange.Prefix("r/"),
            new RangeOptions { SortBy = SortField.Value, Limit = 2 });
        Assert.Equal(["a", "b"], result.Pairs.Select(pair => pair.ValueText));
        Assert.True(result.HasMore);
        Assert.Equal(3, result.Count);
        result = await Etcd.RangeAsync(KeyRange.Prefix("r/"), new RangeOptions { Descending = true, KeysOnly = true });
        Assert.Equal(["r/3=", "r/2=", "r/1="], result.Pairs.Select(pair => $"{pair.KeyText}={pair.ValueText}"));
    }

    [Fact]
    public async Task A_transaction_runs_one_branch_and_returns_its_results()
    {
        EtcdTransaction transaction = new EtcdTransaction()
            .If(Condition.IsMissing("t"))
            .Then(Operation.Put("t", "1"), Operation.Get("t"))
            .Else(Operation.Get("t"));
        TransactionResult first = await Etcd.CommitAsync(transaction);
        Assert.True(first.Succeeded);
        Assert.Equal("1", first.Results[1].Pairs[0].ValueText);
        TransactionResult second = await Etcd.CommitAsync(new EtcdTransaction()
            .If(Condition.IsMissing("t"))
            .Else(Operation.Put("t", "2", withPrevious: true), Operation.Nested(new EtcdTransaction().Then(Operation.Get("t")))));
        Assert.False(second.Succeeded);
        Assert.Equal("1", second.Results[0].Pairs[0].ValueText);
        Assert.Equal("2", second.Results[1].Inner!.Results[0].Pairs[0].ValueText);
        EtcdPair pair = (await Etcd.GetAsync("t"))!;
        Assert.True((await Etcd.CommitAsync(new EtcdTransaction().If(Condition.IsUnchanged(pair)).Then(Operation.Delete("t"))))
            .Succeeded);
        Assert.False((await Etcd.CommitAsync(new EtcdTransaction().If(Condition.IsUnchanged(pair)))).Succeeded);
    }

    [Fact]
    public async Task Status_hash_alarm_snapshot_and_defragment_calls_succeed()
    {
        await Etcd.PutAsync("k", "v");
        MemberStatus status = await Etcd.GetStatusAsync();
        Assert.True(status.IsLeader);
        Assert.True(status.DatabaseSize >= status.DatabaseSizeInUse);
        Assert.Empty(await Etcd.ListAlarmsAsync());
        Assert.Equal(await Etcd.HashKeysAsync(), await Etcd.HashKeysAsync());
        using var snapshot = new MemoryStream();
        long size = await Etcd.SaveSnapshotAsync(snapshot);
        Assert.Equal((size, 32), (snapshot.Length, size % 512));
        byte[] bytes = snapshot.ToArray();
        Assert.Equal(System.Security.Cryptography.SHA256.HashData(bytes.AsSpan(..^32)), bytes[^32..]);
        await Etcd.DefragmentAsync();
        Assert.Equal("v", (await Etcd.GetAsync("k"))!.ValueText);
    }

    [Fact]
    public async Task Added_users_roles_and_permissions_can_be_read_back()
    {
        await Etcd.AddUserAsync("ann", "secret");
        await Etcd.AddRoleAsync("reader");
        await Etcd.GrantRoleAsync("ann", "reader");
        await Etcd.GrantPermissionAsync("reader", KeyRange.Prefix("a/"), mayRead: true, mayWrite: false);
        await Etcd.GrantPermissionAsync("reader", "b", mayRead: true, mayWrite: true);
        Assert.Equal(["ann"], await Etcd.ListUsersAsync());
        Assert.Equal(["reader"], await Etcd.ListRolesAsync());
        Assert.Equal(["reader"], await Etcd.GetRolesAsync("ann"));
        Assert.Equal(["[a/, a0) True False", "b True True"], (await Etcd.GetPermissionsAsync("reader"))
            .Select(permission => $"{permission.Range} {permission.MayRead} {permission.MayWrite}"));
    }

    [Fact]
    public async Task A_learner_can_be_added_updated_listed_and_removed()
    {
        MemberInfo only = Assert.Single(await Etcd.ListMembersAsync());
        Assert.Equal(("one", "http://127.0.0.1:1"), (only.Name, only.PeerUrls[0]));
        MemberAddition addition = await Etcd.AddLearnerAsync("http://127.0.0.1:3");
        Assert.Equal("one=http://127.0.0.1:1,two=http://127.0.0.1:3", Sorted(addition.InitialCluster("two")));
        MemberInfo learner = addition.Member;
        await Etcd.UpdateMemberAsync(learner.Id, ["http://127.0.0.1:4"]);
        MemberInfo listed = (await Etcd.ListMembersAsync()).Single(member => member.Id == learner.Id);
        Assert.Equal((true, false, "http://127.0.0.1:4"), (listed.IsLearner, listed.IsStarted, listed.PeerUrls[0]));
        await Etcd.RemoveMemberAsync(learner.Id);
        Assert.Single(await Etcd.ListMembersAsync());
    }

    private static string Sorted(string list) => string.Join(',', list.Split(',').Order());

    [Fact]
    public async Task Revision_filters_omit_pairs_but_do_not_change_the_count()
    {
        long first = await Etcd.PutAsync("a", "");
        long second = await Etcd.PutAsync("b", "");
        long third = await Etcd.PutAsync("a", "");
        foreach ((string key, RangeOptions filter) in new (string, RangeOptions)[]
        {
            ("a", new() { MinModRevision = third }), ("b", new() { MaxModRevision = second }),
            ("b", new() { MinCreateRevision = second }), ("a", new() { MaxCreateRevision = first }),
        })
        {
            RangeResult read = await Etcd.RangeAsync(KeyRange.All, filter);
            Assert.Equal((key, 2), (Assert.Single(read.Pairs).KeyText, read.Count));
        }
    }

    [Fact]
    public async Task The_value_and_the_lease_of_a_key_can_be_changed_separately()
    {
        long lease = (await Etcd.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        EtcdException missing = await Assert.ThrowsAsync<EtcdException>(() => Etcd.ChangeValueAsync("k", "v"));
        Assert.Equal(EtcdErrorKind.KeyNotFound, missing.Kind);
        long created = await Etcd.PutAsync("k", "1");
        long attached = await Etcd.ChangeLeaseAsync("k", lease);
        Assert.Equal(EtcdModelFactory.EtcdPair("k", "1", created, attached, 2, lease), await Etcd.GetAsync("k"));
        long changed = await Etcd.ChangeValueAsync("k", "2");
        Assert.Equal(EtcdModelFactory.EtcdPair("k", "2", created, changed, 3, lease), await Etcd.GetAsync("k"));
    }
}
