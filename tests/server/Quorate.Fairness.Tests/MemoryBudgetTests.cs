using Microsoft.Extensions.Time.Testing;

namespace Quorate.Fairness.Tests;

/// <summary>
/// Tests a memory budget of 100 bytes. When it is used up, it must either refuse a caller's request for memory or evict (take
/// back) memory that was reserved earlier.
/// </summary>
public sealed class MemoryBudgetTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly Accounts _accounts;

    public MemoryBudgetTests() => _accounts = new Accounts(FairScheduler.Shared, new MemoryBudget(100, _time));

    [Fact]
    public void A_lone_caller_can_reserve_nearly_everything_and_still_leaves_room_for_another()
    {
        Reservation large = Hold("large", 80);

        Assert.False(large.TryAdd(1));
        Assert.Equal(16, Hold("small", 16).Bytes);
    }

    [Fact]
    public async Task Only_reservations_without_progress_are_evicted()
    {
        var evicted = new TaskCompletionSource();
        Reservation active = Hold("large", 40), idle = Hold("large", 40, evicted.SetResult), small = Hold("small", 0);
        Assert.False(small.TryAdd(20));

        _time.Advance(MemoryBudget.StallTime);
        active.Touch();

        Assert.True(small.TryAdd(20));
        await evicted.Task.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);
        Assert.Equal((40, 60), (active.Bytes, _accounts.Budget.Used));
        Assert.False(idle.TryAdd(1));
    }

    [Fact]
    public void Queues_give_way_to_calls_but_never_lose_all_room()
    {
        Reservation queue = _accounts.Of("a").ReserveQueued(() => { });
        Assert.Equal((true, false), (queue.TryAdd(40), queue.TryAdd(1)));

        Hold("a", 80);
        queue.Remove(40);

        Assert.Equal((false, true), (queue.TryAdd(11), queue.TryAdd(10)));
    }

    [Fact]
    public void A_memory_reservation_without_an_eviction_callback_is_never_evicted()
    {
        Reservation proposal = _accounts.Of("large").Reserve(evict: null);
        Assert.True(proposal.TryAdd(80));
        _time.Advance(MemoryBudget.StallTime);

        Assert.False(_accounts.Of("small").Reserve(evict: null).TryAdd(20));
        proposal.Dispose();
        Assert.Equal(0, _accounts.Budget.Used);
    }

    [Fact]
    public void Trying_to_reserve_more_than_the_whole_memory_budget_evicts_no_other_reservation()
    {
        Reservation other = Hold("other", 50);
        _time.Advance(MemoryBudget.StallTime);

        Assert.False(_accounts.Of("large").Reserve(evict: null).TryAdd(101));
        Assert.Equal(50, other.Bytes);
    }

    [Fact]
    public void A_cache_cannot_reserve_memory_if_more_than_a_quarter_of_the_memory_budget_would_then_be_in_use()
    {
        Reservation cache = Hold("a", 15);

        Assert.Equal((true, false), (cache.TryAddSpare(10), cache.TryAddSpare(1)));
    }

    [Fact]
    public void A_queue_is_counted_in_steps_and_up_to_a_quarter_of_the_budget()
    {
        var budget = new MemoryBudget(1 << 20, _time);
        var queue = new BudgetedByteCounter(new Reservation(new PoolUsage(budget, budget.Queues), evict: null), step: 1000);
        Assert.Equal((true, 0), (queue.TryGrowTo(2000), budget.Used));
        Assert.Equal((true, 4000), (queue.TryGrowTo(5000), budget.Used));
        Assert.Equal((true, (1 << 18) - 1000), (queue.TryGrowTo(1 << 30), budget.Used));
        queue.ShrinkTo(0);
        Assert.Equal(0, budget.Used);

        queue.TryGrowTo(9000);
        queue.Clear();
        Assert.Equal((true, 4000), (queue.TryGrowTo(5000), budget.Used));
    }

    [Fact]
    public void A_member_plans_with_at_least_128_MiB() => Assert.Equal(96 << 20, new HeapPlan(memory: 512).BufferHeap);

    private Reservation Hold(string account, long bytes, Action? evict = null)
    {
        Reservation reservation = _accounts.Of(account).Reserve(evict ?? (() => { }));
        Assert.True(reservation.TryAdd(bytes));
        return reservation;
    }
}
