using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Server.Api.Calls;
using Quorate.Server.Api.Tenants;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api.Tenants;

/// <summary>
/// How members measure usage and enforce per-tenant limits, in virtual time. A put of "/a/k" with a 932-byte value counts as
/// 1,000 bytes, including the key and a fixed overhead.
/// </summary>
public sealed class TenantLimitsTests
{
    private readonly VirtualCluster _cluster = new("a", "b", "c");
    private readonly VirtualMember _machine;
    private ServiceContext _services;

    public TenantLimitsTests()
    {
        foreach (VirtualMember machine in _cluster.Machines)
        {
            machine.Adjust = options => options with { MaxEntryBytes = 30_000 };
            machine.Start();
        }

        _cluster.Until(() => _cluster.Machines.All(machine => machine.Running is { IsReady: true, Cluster.Version: not null }));
        _machine = _cluster.Machines.First(machine => !machine.Running.IsLeader);
        _services = new ServiceContext(_machine.Running, new ApiOptions());
    }

    private TenantLimits Limits => _services.Limits;

    private long Used => Limits.All.Single().Used;

    [Fact]
    public void Overwritten_and_deleted_values_count_towards_a_tenants_byte_limit_until_a_compaction()
    {
        Assert.True(Passes(Put("/a/k")));
        Set("bytes=3000:/a/");
        Assert.Equal([true, true, false, true],
            [Passes(Put("/a/k")), Passes(Put("/a/k")), Passes(Put("/a/k")), Passes(Put("/b"))]);

        Compact();
        Assert.Equal(1000, Used);
        Assert.Equal([true, true, false], [Passes(Put("/a/k")), Passes(Put("/a/k")), Passes(Put("/a/k"))]);
        Assert.True(Passes(new InternalRaftRequest { DeleteRange = new DeleteRangeRequest { Key = Bytes("/a/k") } }));
        Assert.Equal(3068, Used);
        Assert.True(Passes(Put("/b")));
        Compact();
        Assert.Equal((0, 2), (Used, Limits.All.Single().Refusals));
    }

    [Fact]
    public void A_write_waits_for_the_scan_of_its_prefix_after_a_new_limit_and_after_a_compaction()
    {
        Assert.True(Passes(Put("/a/k")) && Passes(Put("/a/k")) && Passes(Role("bytes=1500:/a/")));
        Assert.Contains("has 2000,", Refusal());

        var compaction = new CompactionRequest { Revision = _machine.Running.Keyspace.Revision };
        Assert.True(Passes(new InternalRaftRequest { Compaction = compaction }));
        Assert.Contains("has 1000,", Refusal());

        // Virtual time stands still meanwhile, so the write does not give up on the scan.
        string Refusal() => Assert.Throws<EtcdException>(() =>
            Begin(Put("/a/k")).WaitAsync(TimeSpan.FromMinutes(1)).GetAwaiter().GetResult()).Message;
    }

    [Fact]
    public void Only_a_change_of_a_limit_reads_the_limits_again()
    {
        Set("keys=1:/a/");
        StoredLimit parsed = Limits.All.Single().Role;

        Assert.True(Passes(new InternalRaftRequest { AuthRoleAdd = new() { Name = "team" } }));
        Assert.True(Passes(new() { AuthUserAdd = new() { Name = "u", Options = new() { NoPassword = true } } }));
        Assert.True(Passes(new InternalRaftRequest { AuthRoleDelete = new() { Role = "team" } }));
        Assert.Same(parsed, Limits.All.Single().Role);

        Assert.True(Passes(new InternalRaftRequest { AuthRoleDelete = new() { Role = parsed.Name } }));
        Assert.Empty(Limits.All);
    }

    [Fact]
    public void A_refusal_says_how_many_bytes_are_history()
    {
        Set("bytes=3100:/a/");
        Assert.True(Passes(Put("/a/1")) && Passes(Put("/a/2")) && Passes(Put("/a/2")));
        Assert.Contains("has 3000, of which 1000 are history", Refusal());

        Assert.True(Passes(new InternalRaftRequest { DeleteRange = new DeleteRangeRequest { Key = Bytes("/a/1") } }));
        Assert.Contains("has 3068, of which at least 1000 are history", Limits.All.Single().Refuse().Message);
        Assert.Contains("has 3068, of which 2068 are history", Refusal());

        Compact();
        Assert.True(Passes(Put("/a/3")) && Passes(Put("/a/4")));
        Assert.Contains("has 3000, of which 0 are history", Refusal());

        string Refusal() => Assert.Throws<EtcdException>(() => _cluster.Wait(Begin(Put("/a/k")))).Message;
    }

    [Theory]
    [InlineData("bytes=2050:/a/", "The prefix \"/a/\" is at its limit of 2050 bytes")]
    [InlineData("keys=2:/a/", "The prefix \"/a/\" is at its limit of 2 keys")]
    public void A_prefix_without_room_is_a_concern_at_every_member_until_it_has_room(string limit, string text)
    {
        new ReachedLimitMonitor(_machine.Running, Limits).Start();
        Set(limit, "keys=0:/frozen/", "leases=0:u");
        Assert.True(Passes(Put("/a/1")));
        Assert.Empty(ConcernsAfter(seconds: 5));

        Assert.True(Passes(Put("/a/2")));
        Concern concern = Assert.Single(ConcernsAfter(seconds: 5));
        Assert.Equal((ConcernKind.LimitReached, false), (concern.Kind, concern.IsFault));
        Assert.StartsWith(text, concern.Text);
        Assert.All(_cluster.Machines, machine => Assert.Equal([concern], machine.Running.Verdict.Concerns));

        Assert.True(Passes(new InternalRaftRequest { DeleteRange = new DeleteRangeRequest { Key = Bytes("/a/1") } }));
        Compact();
        Assert.Empty(ConcernsAfter(seconds: 5));
    }

    [Fact]
    public void A_prefix_that_has_refused_a_write_is_a_concern_for_some_minutes_or_until_its_limit_is_gone()
    {
        new ReachedLimitMonitor(_machine.Running, Limits).Start();
        Set("bytes=900:/a/");
        Assert.False(Passes(Put("/a/k")));
        Assert.Single(ConcernsAfter(seconds: 0));
        Assert.Single(ConcernsAfter(seconds: 170));
        Assert.Empty(ConcernsAfter(seconds: 20));

        Assert.False(Passes(Put("/a/k")));
        Assert.Single(ConcernsAfter(seconds: 0));
        Assert.True(Passes(new InternalRaftRequest { AuthRoleDelete = new() { Role = "quorate-limit:bytes=900:/a/" } }));
        Assert.Empty(ConcernsAfter(seconds: 0));
    }

    [Fact]
    public void Many_full_prefixes_with_long_names_leave_room_in_the_report_of_a_member()
    {
        new ReachedLimitMonitor(_machine.Running, Limits).Start();
        Set([.. Enumerable.Range(0, 10).Select(number => $"bytes=1:/{number}{new string('x', 1000)}")]);

        IReadOnlyList<Concern> concerns = ConcernsAfter(seconds: 5);

        Assert.Equal(4, concerns.Count);
        Assert.StartsWith("More prefixes or users are at their limits", concerns[^1].Text);
        Assert.InRange(_machine.Running.Report.CalculateSize(), 0, 1200);
    }

    [Theory]
    [InlineData("bytes=3000:/a/")]
    [InlineData("keys=3:/a/")]
    [InlineData("writes-per-second=3:u")]
    public void Writes_that_are_not_yet_applied_count_towards_a_tenantsLimits(string limit)
    {
        Set(limit);
        Task<object>[] puts = [.. Enumerable.Range(0, 10).Select(number => Begin(Put($"/a/{number}")))];
        _cluster.Until(() => puts.All(put => put.IsCompleted));
        Assert.Equal(3, puts.Count(put => put.IsCompletedSuccessfully));
        Assert.Equal(3, _machine.Running.Keyspace.KeyCount);
    }

    [Theory]
    [InlineData("bytes=4000:/a/")]
    [InlineData("leases=4:u")]
    public void A_write_that_is_applied_but_not_yet_answered_counts_only_once(string limit)
    {
        Set(limit);
        Task<object> Write(int number) => Begin(limit[0] == 'b' ? Put($"/a/{number}") : Grant(number));
        List<Task<object>> writes = [Write(1), Write(2), Write(3)];

        // The applier makes this change after the three writes, and before it answers them.
        _machine.Running.Auth.Changed += () => writes.AddRange([Write(4), Write(5)]);
        _ = Begin(new InternalRaftRequest { AuthRoleAdd = new AuthRoleAddRequest { Name = "other" } });
        _cluster.Until(() => writes.Count == 5 && writes.TrueForAll(write => write.IsCompleted));
        Assert.Equal(4, writes.Count(write => write.IsCompletedSuccessfully));
    }

    [Fact]
    public void A_cancelled_put_counts_towards_a_tenants_maximum_key_count_while_it_may_still_be_applied()
    {
        Set("keys=1:/a/");
        using var cancellation = new CancellationTokenSource();
        _cluster.Loses = message => message.Type == MessageType.Prop;
        Task<object> lost = Begin(Put("/a/1"), cancellation.Token);
        _cluster.Settle();
        cancellation.Cancel();
        Assert.ThrowsAny<OperationCanceledException>(() => _cluster.Wait(lost));
        _cluster.Loses = null;

        Assert.False(Passes(Put("/a/2")));
        _cluster.RunFor(_machine.Running.Options.RequestTimeout);
        _cluster.Until(() => Passes(Put("/a/2")));
    }

    [Fact]
    public void A_put_that_timed_out_counts_towards_a_tenants_maximum_key_count_while_it_may_still_be_applied()
    {
        Set("keys=1:/a/");
        _cluster.Loses = message => message.Type == MessageType.Prop;
        Task<object> lost = Begin(Put("/a/1"));
        Assert.Equal(EtcdErrorKind.TimedOut, Assert.Throws<EtcdException>(() => _cluster.Wait(lost)).Kind);
        _cluster.Loses = null;

        Assert.False(Passes(Put("/a/2")));
        _cluster.Until(() => Passes(Put("/a/2")));
    }

    [Fact]
    public void A_deleted_key_counts_towards_a_tenants_maximum_key_count_while_a_put_of_that_key_is_pending()
    {
        Set("keys=2:/a/");
        Assert.True(Passes(Put("/a/1")));
        _cluster.Loses = message => message.Type == MessageType.Prop;
        _ = Begin(Put("/a/1"));
        _cluster.Settle();
        var delete = new InternalRaftRequest { DeleteRange = new DeleteRangeRequest { Key = Bytes("/a/1") } };
        _cluster.Loses = null;
        _cluster.Wait(_cluster.Leader.Running.ProposeAsync(delete, CancellationToken.None).AsTask());
        _cluster.Until(() => Used == 0);

        Assert.Equal([true, false, true], [Passes(Put("/a/2")), Passes(Put("/a/3")), Passes(Put("/a/1"))]);
    }

    /// <summary>
    /// A put with ignore_value reuses the value of the previous put. The size of that value counts towards the tenant's byte
    /// limit even if the previous put has not been applied yet.
    /// </summary>
    [Fact]
    public void A_put_with_ignore_value_counts_the_reused_value_towards_a_tenants_byte_limit()
    {
        Set("bytes=2500:/a/");
        InternalRaftRequest Again() => new() { Put = new PutRequest { Key = Bytes("/a/k"), IgnoreValue = true } };
        Task<object>[] puts = [Begin(Put("/a/k")), Begin(Again()), Begin(Again())];
        _cluster.Until(() => puts.All(put => put.IsCompleted));
        Assert.Equal([true, true, false], puts.Select(put => put.IsCompletedSuccessfully));
        Assert.False(Passes(Again()));
    }

    /// <summary>
    /// A put in a nested transaction also counts towards a tenant's limits. A transaction that only deletes keys is accepted even
    /// if those limits are zero.
    /// </summary>
    [Fact]
    public void Only_the_transaction_branch_with_more_puts_counts_towards_a_tenants_maximum_key_count()
    {
        static RequestOp Op(string key) => new() { RequestPut = Put(key).Put };
        InternalRaftRequest Txn() => new()
        {
            Txn = new TxnRequest
            {
                Success = { Op("/a/1"), Op("/b") },
                Failure = { Op("/a/2"), new RequestOp { RequestTxn = new TxnRequest { Failure = { Op("/a/3") } } } },
            },
        };
        Set("keys=2:/a/");
        Assert.Equal([true, false], [Passes(Txn()), Passes(Txn())]);

        Set("keys=0:/a/", "bytes=0:/a/", "writes-per-second=0:u");
        var delete = new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = Bytes("/a/1") } };
        Assert.True(Passes(new InternalRaftRequest { Txn = new TxnRequest { Success = { delete } }, Header = Put("").Header }));
        Assert.Null(VirtualCluster.Peek(_machine, "/a/1"));
    }

    /// <summary>Also checks that an existing key can be overwritten when its prefix has reached the maximum key count.</summary>
    [Fact]
    public void A_new_key_is_rejected_if_any_of_its_prefixes_has_reached_its_maximum_key_count()
    {
        Set("keys=3:/a", "keys=1:/a/b/", "keys=0:/a/b/c", "keys=0:/0");
        string[] keys = ["/a/b/c1", "/a/b/d", "/a/b/e", "/a/c", "/a", "/a/d", "/a/b/d", "/b", "/"];
        Assert.Equal(["/a/b/c1", "/a/b/e", "/a/d"], keys.Where(key => !Passes(Put(key))));
    }

    [Fact]
    public void A_users_writes_are_rejected_for_a_while_after_one_large_transaction_exceeds_the_write_rate_limit()
    {
        Set("writes-per-second=2:u");
        var large = new InternalRaftRequest { Txn = new TxnRequest(), Header = Put("").Header };
        large.Txn.Success.AddRange(Enumerable.Range(0, 6).Select(number => new RequestOp { RequestPut = Put($"{number}").Put }));
        Assert.True(Passes(large));
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal(6, Used);
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal([false, false, true], [Passes(Put("k")), Passes(Grant(1)), Passes(Put("k", user: "other"))]);
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.Equal([true, true, false], [Passes(Put("k")), Passes(Grant(1)), Passes(Put("k"))]);
    }

    [Fact]
    public void A_refused_write_passes_after_the_time_that_its_refusal_names()
    {
        Set("writes-per-second=1:u");
        Assert.True(Passes(Put("k")));
        TimeSpan wait = Assert.Throws<EtcdException>(() => _cluster.Wait(Begin(Put("k")))).RetryAfter!.Value;
        _cluster.RunFor(wait / 2);
        Assert.False(Passes(Put("k")));
        _cluster.RunFor(wait / 2);
        Assert.True(Passes(Put("k")));
    }

    [Fact]
    public void A_user_who_lists_in_a_loop_gets_its_limit_although_each_list_is_ten_times_as_large()
    {
        Assert.All(Enumerable.Range(0, 10), number => Assert.True(Passes(Put($"/a/{number}"))));
        Set("read-bytes-per-second=1000:u");
        long bytes = 0;
        for (int step = 0; step < 400; step++)
        {
            _cluster.RunFor(TimeSpan.FromSeconds(0.5));
            bytes += Record.Exception(() => Read("/a/", "/a0")) is null ? 10 * 936 : 0;
        }

        Assert.InRange(bytes / 200, 900, 1100);
    }

    [Fact]
    public void Small_reads_use_up_the_burst_but_do_not_starve_larger_ones()
    {
        Assert.True(Passes(Put("/a/1")) && Passes(Put("/a/2")));
        Set("read-bytes-per-second=1000:u");
        Assert.All(Enumerable.Range(0, 100), _ => Read("/a/1"));

        Read("/a/", "/a0");

        Assert.Equal(2 * 0.936, Assert.Throws<EtcdException>(() => Read("/a/", "/a0")).RetryAfter!.Value.TotalSeconds, 0.05);
    }

    [Fact]
    public void Reads_in_writing_transactions_leave_a_debt_of_one_response()
    {
        Assert.True(Passes(Put("/a/1")) && Passes(Put("/a/2")));
        Set("read-bytes-per-second=1000:u");

        Assert.All(Enumerable.Range(0, 100), _ => Read("/a/", "/a0", mayRefuse: false));

        Assert.Equal(2 * 0.936, Assert.Throws<EtcdException>(() => Read("/a/", "/a0")).RetryAfter!.Value.TotalSeconds, 0.05);
    }

    [Theory]
    [InlineData(RangeRequest.Types.SortTarget.Key)]
    [InlineData(RangeRequest.Types.SortTarget.Mod)]
    public void A_list_is_refused_after_the_first_step_of_its_planning(RangeRequest.Types.SortTarget order)
    {
        Assert.All(Enumerable.Range(0, 200), number => Assert.True(Passes(Put($"/a/{number}"))));
        Set("read-bytes-per-second=0:u");
        using LazyResponse list =
            _machine.Running.Keyspace.BeginRange(new() { Key = Bytes("/a/"), RangeEnd = Bytes("/a0"), SortTarget = order });

        Assert.False(list.TryPlanAtOnce());

        Assert.Null(Assert.Throws<EtcdException>(() => Limits.ReadLimitOf("u")!.Check(list)).RetryAfter);
    }

    [Fact]
    public void Only_a_refusal_of_a_read_that_follows_closely_on_another_is_delayed()
    {
        Set("read-bytes-per-second=0:u");
        ReadRateLimit limit = Limits.ReadLimitOf("u")!;
        Assert.Equal([true, false], [limit.PaceRefusalAsync().IsCompleted, limit.PaceRefusalAsync().IsCompleted]);
        _cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.True(limit.PaceRefusalAsync().IsCompleted);
    }

    /// <summary>
    /// A lease ends by revocation or expiry. It counts towards the lease limit no matter which member granted it.
    /// </summary>
    [Fact]
    public void A_lease_counts_towards_a_tenants_lease_limit_until_the_lease_ends()
    {
        _cluster.Wait(_cluster.Leader.Running.ProposeAsync(Grant(1, ttl: 5), CancellationToken.None).AsTask());
        Set("leases=2:u");
        Assert.Equal([true, false], [Passes(Grant(2)), Passes(Grant(3))]);
        Assert.True(Passes(new InternalRaftRequest { LeaseRevoke = new LeaseRevokeRequest { ID = 2 } }));
        Assert.Equal([true, false], [Passes(Grant(3)), Passes(Grant(4))]);
        _cluster.Until(() => !_machine.Running.Leases.Exists(1));
        Assert.Equal(1, Used);
    }

    [Fact]
    public void The_byte_limit_of_a_key_prefix_is_still_enforced_after_a_crash()
    {
        Set("bytes=2000:/a/");
        Assert.Equal([true, true], [Passes(Put("/a/k")), Passes(Put("/a/k"))]);
        _machine.Crash();
        _machine.Start();
        _services = new ServiceContext(_machine.Running, new ApiOptions());
        _cluster.Until(() => _machine.Running.IsReady);
        Measure();
        Assert.Equal(2000, Used);
        Assert.False(Passes(Put("/a/k")));
    }

    [Fact]
    public void Installing_a_Raft_snapshot_updates_theLimits_and_the_usage_of_tenants()
    {
        Set("bytes=99000:/a/", "leases=5:u");
        Assert.Equal([true, true], [Passes(Grant(1)), Passes(Grant(2))]);
        int snapshots = 0;
        _machine.SnapshotReceived = _ => snapshots++;
        _machine.IsConnected = false;
        InternalRaftRequest[] missed =
        [
            Role("keys=7:/a/"), new() { LeaseRevoke = new LeaseRevokeRequest { ID = 1 } },
            .. Enumerable.Range(0, 40).Select(_ => Put("/a/k")),
        ];
        Array.ForEach(missed, request => _cluster.Wait(_cluster.Leader.Running.ProposeAsync(request, default).AsTask()));
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        _machine.IsConnected = true;
        _cluster.Until(() => _machine.Running.Keyspace.Revision == 41);
        Measure();
        Assert.NotEqual(0, snapshots);
        Assert.Equal([1, 40_000, 1], Limits.All.Select(limit => limit.Used));
    }

    private static InternalRaftRequest Put(string key, string user = "u") => new()
    {
        Put = new PutRequest { Key = Bytes(key), Value = Bytes(new string('v', 932)) },
        Header = new RequestHeader { Username = user },
    };

    private static InternalRaftRequest Grant(long id, long ttl = 1000) =>
        new() { LeaseGrant = new LeaseGrantRequest { ID = id, TTL = ttl }, Header = new RequestHeader { Username = "u" } };

    private static InternalRaftRequest Role(string limit) =>
        new() { AuthRoleAdd = new AuthRoleAddRequest { Name = $"quorate-limit:{limit}" } };

    private void Set(params string[] limits)
    {
        Assert.All(limits, limit => Assert.True(Passes(Role(limit))));
        Measure();
    }

    private void Read(string key, string end = "", bool mayRefuse = true)
    {
        using LazyResponse response = _machine.Running.Keyspace.BeginRange(new() { Key = Bytes(key), RangeEnd = Bytes(end) });
        response.Plan();
        Limits.ReadLimitOf("u")!.Admit(response, mayRefuse);
    }

    private IReadOnlyList<Concern> ConcernsAfter(int seconds)
    {
        _cluster.RunFor(TimeSpan.FromSeconds(seconds));
        return _machine.Running.Verdict.Concerns;
    }

    private void Compact()
    {
        var compaction = new CompactionRequest { Revision = _machine.Running.Keyspace.Revision };
        Assert.True(Passes(new InternalRaftRequest { Compaction = compaction }));
        Measure();
    }

    /// <summary>
    /// Measures the usage of each key prefix that has a tenant limit, by scanning its keys. The scans run on the thread pool, so
    /// this method waits in real time.
    /// </summary>
    private void Measure() => Assert.All(Limits.All, limit => Assert.True(limit.RefreshAsync().Wait(TimeSpan.FromMinutes(1))));

    private Task<object> Begin(InternalRaftRequest request, CancellationToken cancellation = default) =>
        _services.Proposals.ProposeAsync<object>(request, caller: null, cancellation).AsTask();

    private bool Passes(InternalRaftRequest request)
    {
        try
        {
            _cluster.Wait(Begin(request));
            return true;
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.LimitExceeded)
        {
            return false;
        }
    }
}
