using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Replication.Tests.Members;

/// <summary>Three voters, of which the two followers have memory for 1 MiB of data.</summary>
public sealed class MemoryQuotaTests
{
    private readonly VirtualCluster _cluster = new("a", "b", "c");
    private VirtualMember[] _small = [];
    private int _keys;
    private long _smallHeap = 12 << 20;
    private long _usualHeap = 1 << 30;

    public MemoryQuotaTests()
    {
        foreach (VirtualMember machine in _cluster.Machines)
        {
            machine.Adjust = options => options with
            {
                HeapLimit = () => _small.Contains(machine) ? _smallHeap : _usualHeap,
                MaxRequestBytes = 16 << 20,
            };
            machine.Start();
        }

        _cluster.Until(() => _cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        _small = [.. _cluster.Machines.Where(machine => machine != _cluster.Leader)];
        _cluster.RunFor(TimeSpan.FromSeconds(5));
    }

    private IEnumerable<Concern> Concerns => _cluster.Leader.Running.Verdict.Concerns;

    private bool HasAlarm => _cluster.Leader.Running.Alarms.Count > 0;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_full_quorum_stops_writes_at_another_member_until_keys_are_deleted_and_compacted(bool isDown)
    {
        if (isDown)
        {
            _small[0].Crash();
            _small = _small[1..];
            _cluster.RunFor(TimeSpan.FromSeconds(5));
        }

        EtcdException refusal = Fill();

        Assert.Equal(EtcdErrors.NoSpace.Message, refusal.Message);
        Assert.Contains("more memory", refusal.Advice);
        Assert.InRange(_keys, 90, 105);
        Assert.Equal("", _cluster.Get(_cluster.Leader, KeyOf(0)));
        Assert.Throws<EtcdException>(() => Apply(new() { LeaseGrant = new() { ID = 1, TTL = 60 } }));
        Assert.Throws<EtcdException>(() => Apply(new() { AuthRoleAdd = new() { Name = "role" } }));

        Apply(new() { DeleteRange = new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) } });
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.True(HasAlarm);
        Apply(new() { Compaction = new() { Revision = _cluster.Leader.Running.Keyspace.Revision } });
        AssertRecovers();
    }

    [Fact]
    public void Limits_of_tenants_can_be_set_during_the_refusal_but_cannot_fill_the_heap()
    {
        Fill();

        Enumerable.Range(0, 11).ToList().ForEach(SetLimit);

        Assert.Equal(EtcdErrorKind.NoSpace, Assert.Throws<EtcdException>(() => SetLimit(11)).Kind);

        void SetLimit(int keys) => Apply(new() { AuthRoleAdd = new() { Name = $"quorate-limit:keys={keys}:".PadRight(30_000) } });
    }

    [Fact]
    public void A_password_can_be_changed_during_the_refusal_but_not_to_an_oversized_hash()
    {
        Apply(new() { AuthUserAdd = new() { Name = "user", HashedPassword = "AAAA" } });
        Fill();

        Change(Convert.ToBase64String(new byte[60]));

        Assert.Equal(EtcdErrorKind.NoSpace, Assert.Throws<EtcdException>(() => Change(new string('A', 4000))).Kind);

        void Change(string hash) => Apply(new() { AuthUserChangePassword = new() { Name = "user", HashedPassword = hash } });
    }

    [Fact]
    public void A_transaction_may_keep_only_as_many_values_as_a_quorum_has_room_for()
    {
        var txn = new TxnRequest();
        foreach (string key in (string[])["a", "b", "c"])
        {
            _cluster.Put(_cluster.Leader, key, new string('v', 1_000_000));
            txn.Success.Add(new RequestOp { RequestPut = new() { Key = ByteString.CopyFromUtf8(key), IgnoreValue = true } });
        }

        Assert.Contains("keep more than 1 MiB", Assert.Throws<EtcdException>(() => Apply(new() { Txn = txn })).Message);

        _small = [];
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        Apply(new() { Txn = txn });
    }

    [Fact]
    public void A_role_stops_growing_while_there_is_still_room_to_write_it_again()
    {
        (_small, _usualHeap) = ([], 48 << 20);
        Apply(new() { AuthRoleAdd = new() { Name = "role" } });
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        int granted = 0;

        EtcdException refusal = Assert.Throws<EtcdException>(() =>
        {
            for (; granted < 20; granted++)
            {
                var key = ByteString.CopyFromUtf8($"{granted}".PadRight(1_000_000));
                Apply(new() { AuthRoleGrantPermission = new() { Name = "role", Perm = new() { Key = key } } });
            }
        });

        Assert.Equal((EtcdErrorKind.NoSpace, 4), (refusal.Kind, granted));
    }

    [Fact]
    public void Roles_that_are_added_at_once_do_not_all_count_on_the_same_free_memory()
    {
        Task[] added = [.. Enumerable.Range(0, 100).Select(number => _cluster.Leader.Running
            .ProposeAsync(new() { AuthRoleAdd = new() { Name = KeyOf(number) } }, CancellationToken.None).AsTask())];

        _cluster.Until(() => added.All(each => each.IsCompleted));

        Assert.Equal(18, added.Count(each => each.IsCompletedSuccessfully));
    }

    [Fact]
    public void The_spares_can_be_paused_during_the_refusal()
    {
        Fill();
        Apply(new() { AuthRoleAdd = new() { Name = ReplacementPause.RoleFor(_cluster.Time.GetUtcNow().AddHours(1)) } });

        Assert.InRange(_cluster.Leader.Running.Report.PauseMs, 3_590_000, 3_601_000);
    }

    [Fact]
    public void The_verdict_advises_only_what_frees_memory()
    {
        Fill();
        _cluster.RunFor(TimeSpan.FromSeconds(5));

        Assert.Equal([ConcernKind.Alarm, ConcernKind.MemoryLow], Concerns.Select(concern => concern.Kind).Distinct());
        Assert.DoesNotMatch("disk|quota|defragment|disarm", string.Concat(Concerns));
    }

    [Fact]
    public void More_memory_ends_the_refusal()
    {
        Fill();

        _small = [];

        AssertRecovers();
    }

    [Fact]
    public void The_clients_of_a_member_cause_a_warning_and_are_then_shed_while_writes_continue()
    {
        (Fairness.HeapPlan busy, _small, _usualHeap) = (_small[0].Running.Options.Heap, [], 36 << 20);
        long streams = 12 << 20;
        (busy.StreamBytes, busy.ShedClients) = (() => streams, () => streams = 0);
        _cluster.Until(() => Concerns.Any(each => each.Text.StartsWith("Connections and watchers", StringComparison.Ordinal)));
        Assert.NotEqual(0, streams);

        Add(400);

        _cluster.Until(() => streams == 0 && !Concerns.Any());
    }

    [Fact]
    public void A_voter_with_room_ends_the_refusal_when_it_returns()
    {
        VirtualMember large = _small[0];
        large.Crash();
        _small = _small[1..];
        Fill();

        large.Start();

        _cluster.Until(() => !HasAlarm);
        Add(1);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_lone_small_voter_warns_and_then_stops_with_whole_files_while_writes_continue(bool leads)
    {
        (VirtualMember small, VirtualMember large) = (leads ? _cluster.Leader : _small[0], _small[1]);
        _small = [small];
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        Add(102);
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.Contains("this member will stop", Assert.Single(Concerns).Text);
        _cluster.Put(small, "through the full member", "");

        _cluster.Put(large, new string('k', 200_000), "");
        Member stopping = small.Running;
        _cluster.Until(() => stopping.Stopped.IsCompleted);

        Assert.Contains("has outgrown the memory", stopping.Failure!.Message);
        small.Crash();
        Add(1);
        _cluster.Until(() => large.Running.Findings.All.Any(each => each.Text.Contains("Give it more before you start it")));
        _small = [];
        small.Start();
        _cluster.Until(() => small.Running.Keyspace.KeyCount == 105);
    }

    [Theory]
    [InlineData(12 << 20, 0, "give it more memory")]
    [InlineData(1 << 30, 500_000, "raise its --quota-backend-bytes")]
    public void A_learner_that_cannot_hold_the_data_is_not_promoted_and_stops_no_writes(long heap, long quota, string advice)
    {
        _small = [];
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        Add(103);
        VirtualMember learner = _cluster.AddMachine("d");
        learner.Adjust = options => options with { HeapLimit = () => heap, QuotaBackendBytes = quota };
        ulong id = _cluster.Wait(_cluster.Leader.Running.AddMemberAsync([learner.PeerUrl], isLearner: true, default)).Id;
        learner.Start(joins: true);
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        Add(2);

        Task promotion = _cluster.Leader.Running.PromoteMemberAsync(id, null, default);

        Assert.Contains(advice, Assert.Throws<EtcdException>(() => _cluster.Wait(promotion)).Advice);
        Assert.False(HasAlarm);
    }

    [Fact]
    public void The_leader_disarms_the_alarm_of_a_member_once_it_is_removed()
    {
        ulong id = _small[0].Running.Id;
        AlarmRequest raise = new() { Action = AlarmRequest.Types.AlarmAction.Activate, MemberID = id, Alarm = AlarmType.Nospace };
        Apply(new() { Alarm = raise });
        _small[0].Crash();
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        Assert.True(HasAlarm);

        _cluster.Wait(_cluster.Leader.Running.RemoveMemberAsync(id, CancellationToken.None));

        AssertRecovers();
    }

    [Fact]
    public void An_alarm_that_is_disarmed_too_early_returns()
    {
        Fill();
        AlarmMember alarm = Assert.Single(_cluster.Leader.Running.Alarms);

        Apply(new()
        {
            Alarm = new() { Action = AlarmRequest.Types.AlarmAction.Deactivate, MemberID = alarm.MemberID, Alarm = alarm.Alarm },
        });

        Assert.Throws<EtcdException>(() => Add(1));
        _cluster.Until(() => HasAlarm);
    }

    [Theory]
    [InlineData(60, 0)]
    [InlineData(85, 2)]
    public void The_verdict_names_each_small_voter_once_before_writes_are_refused(int keys, int warnings)
    {
        Add(keys);
        _cluster.RunFor(TimeSpan.FromSeconds(5));

        Assert.Equal(_small.Take(warnings).Select(small => (ConcernKind.MemoryLow, small.Running.Id)).Order(),
            Concerns.Select(concern => (concern.Kind, concern.MemberId)).Order());
    }

    [Fact]
    public void A_series_of_large_writes_waits_only_while_a_quorum_lacks_room_for_it()
    {
        string large = new('v', 1 << 20);
        _cluster.Put(_cluster.Leader, "a", large);

        Task second = _cluster.Propose(_cluster.Leader, "b", large);
        _cluster.Put(_cluster.Leader, "c", large[..250_000]);
        Assert.Null(VirtualCluster.Peek(_cluster.Leader, "b"));
        _cluster.Wait(second);

        _small = [];
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        _cluster.Put(_cluster.Leader, "d", large);
        _ = _cluster.Propose(_cluster.Leader, "e", large);
        _cluster.Settle();
        Assert.All("abcde", key => Assert.NotNull(VirtualCluster.Peek(_cluster.Leader, $"{key}")));
    }

    [Fact]
    public void A_large_request_waits_for_its_turn_even_if_it_only_deletes()
    {
        string large = new('v', 1 << 20);
        _cluster.Put(_cluster.Leader, "a", large);
        DeleteRangeRequest range = new() { Key = ByteString.CopyFromUtf8("a"), RangeEnd = ByteString.CopyFromUtf8("a" + large) };

        Task deletion = _cluster.Leader.Running.ProposeAsync(new() { DeleteRange = range }, CancellationToken.None).AsTask();
        _cluster.Put(_cluster.Leader, "b", "");

        Assert.NotNull(VirtualCluster.Peek(_cluster.Leader, "a"));
        _cluster.Wait(deletion);
        Assert.Null(VirtualCluster.Peek(_cluster.Leader, "a"));
    }

    [Fact]
    public void Writes_above_the_default_size_are_refused_if_a_quorum_lacks_room_for_one_from_each_member()
    {
        _smallHeap = 96 << 20;
        _cluster.RunFor(TimeSpan.FromSeconds(5));

        EtcdException refusal = Assert.Throws<EtcdException>(() => _cluster.Put(_cluster.Leader, "a", new('v', 10 << 20)));

        Assert.Equal(EtcdErrors.NoSpace.Message, refusal.Message);
        Assert.Contains("Send smaller requests", refusal.Advice);
        Assert.False(HasAlarm);
        var deletion = new DeleteRangeRequest { Key = ByteString.CopyFrom(new byte[10 << 20]) };
        Assert.Equal(refusal.Advice, Assert.Throws<EtcdException>(() => Apply(new() { DeleteRange = deletion })).Advice);
        _cluster.Put(_cluster.Leader, "a", new('v', 8 << 20));
    }

    [Fact]
    public void Throttled_writes_above_the_default_size_pass_before_their_timeout()
    {
        _smallHeap = 96 << 20;
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        string large = new('v', 8 << 20);

        Task[] puts = [.. "abc".Select(key => _cluster.Propose(_cluster.Leader, $"{key}", large))];

        _cluster.Wait(Task.WhenAll(puts));
        Assert.All("abc", key => Assert.NotNull(VirtualCluster.Peek(_cluster.Leader, $"{key}")));
    }

    [Theory]
    [InlineData(90)]
    [InlineData(103)]
    public void A_nearly_full_member_starts_although_a_voter_is_away(int keys)
    {
        VirtualMember other = _small[1], restarted = StopAndShrinkOne(keys);
        other.IsConnected = false;

        restarted.Start();

        _cluster.Until(() => restarted.Running.IsReady);
        Assert.Equal(keys, restarted.Running.Keyspace.KeyCount);
    }

    [Fact]
    public void New_keys_do_not_overtake_the_compaction_of_a_member_that_catches_up_after_a_cleanup()
    {
        VirtualMember small = StopAndShrinkOne(keys: 90);
        CleanUp();
        Add(60);
        small.Start();
        Fairness.HeapPlan heap = small.Running.Options.Heap;
        long most = 0;
        small.MayRun = _ => (most = Math.Max(most, heap.DataBytes)) > 0;

        _cluster.Until(() => small.Running.Keyspace is { KeyCount: 60, IsCompacting: false });

        Assert.InRange(most, heap.DataLimit, heap.DataCapacity + (2 * KeyOf(0).Length));
    }

    [Theory]
    [InlineData(103, false)]
    [InlineData(200, true)]
    public void A_full_member_serves_during_a_compaction_if_it_is_just_at_its_limit_or_has_the_alarm(int keys, bool hasAlarm)
    {
        VirtualMember[] full = hasAlarm ? [.. _cluster.Machines] : _small[..1];
        _small = [];
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        Add(keys);
        _small = full;
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        full[0].MayRun = loop => loop != "committer";

        CleanUp();
        Apply(new() { DeleteRange = new() { Key = ByteString.CopyFromUtf8("absent") } });

        Assert.Null(_cluster.Get(full[0], KeyOf(0)));
        Assert.Equal((hasAlarm, true), (HasAlarm, full[0].Running.Keyspace.IsCompacting));
    }

    private static string KeyOf(int number) => $"{number}".PadRight(10_000);

    /// <summary>Adds keys while all members have room. Then it stops a follower, and makes it the only small one.</summary>
    private VirtualMember StopAndShrinkOne(int keys)
    {
        VirtualMember follower = _small[0];
        _small = [];
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        Add(keys);
        _cluster.Settle();
        follower.Stop();
        follower.Sent.Clear();
        _small = [follower];
        return follower;
    }

    private void CleanUp()
    {
        Apply(new() { DeleteRange = new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) } });
        Apply(new() { Compaction = new() { Revision = _cluster.Leader.Running.Keyspace.Revision } });
    }

    private void Add(int keys) =>
        Enumerable.Range(0, keys).ToList().ForEach(_ => _cluster.Put(_cluster.Leader, KeyOf(_keys++), ""));

    private EtcdException Fill()
    {
        EtcdException refusal = Assert.Throws<EtcdException>(() => Add(400));
        _cluster.Until(() => HasAlarm);
        return refusal;
    }

    private void Apply(InternalRaftRequest request) =>
        _cluster.Wait(_cluster.Leader.Running.ProposeAsync(request, CancellationToken.None).AsTask());

    private void AssertRecovers()
    {
        _cluster.Until(() => !HasAlarm);
        _cluster.RunFor(TimeSpan.FromSeconds(5));
        Add(1);
        Assert.DoesNotContain(Concerns, concern => concern.Kind == ConcernKind.MemoryLow);
    }
}
