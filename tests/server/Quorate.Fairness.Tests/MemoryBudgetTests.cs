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
    public void The_client_that_holds_the_most_memory_cannot_reserve_more_when_the_memory_budget_runs_out()
    {
        Reservation small = Hold("small", 20), large = Hold("large", 70);

        Assert.False(large.TryAdd(20));
        Assert.Equal((20, 70, 90), (small.Bytes, large.Bytes, _accounts.Budget.Used));
    }

    [Fact]
    public async Task A_full_memory_budget_evicts_the_least_recently_used_reservation_of_the_client_with_the_most_memory()
    {
        var evicted = new TaskCompletionSource();
        Reservation active = Hold("large", 45), idle = Hold("large", 45, evicted.SetResult);
        active.Touch();

        Hold("small", 20);

        await evicted.Task.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);
        Assert.Equal((45, 65), (active.Bytes, _accounts.Budget.Used));
        Assert.False(idle.TryAdd(1));
    }

    [Fact]
    public void A_large_request_for_memory_evicts_smaller_reservations_only_if_they_are_idle()
    {
        Reservation[] small = [.. Enumerable.Range(0, 10).Select(number => Hold($"small{number}", 10))];
        Reservation large = _accounts.Of("large").Reserve(() => { });
        Assert.False(large.TryAdd(20));

        _time.Advance(MemoryBudget.StallTime);
        Array.ForEach(small[2..], reservation => reservation.Touch());

        Assert.True(large.TryAdd(20));
        Assert.Equal([0, 1], Enumerable.Range(0, 10).Where(number => small[number].HasEnded));
    }

    [Fact]
    public void A_memory_reservation_without_an_eviction_callback_is_never_evicted()
    {
        Reservation proposal = _accounts.Of("large").Reserve(evict: null);
        Assert.True(proposal.TryAdd(95));
        _time.Advance(MemoryBudget.StallTime);

        Assert.False(_accounts.Of("small").Reserve(evict: null).TryAdd(10));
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
    public void A_cache_cannot_reserve_memory_if_more_than_half_of_the_memory_budget_would_then_be_in_use()
    {
        Reservation cache = Hold("a", 40);

        Assert.Equal((true, false), (cache.TryAddSpare(10), cache.TryAddSpare(1)));
    }

    [Fact]
    public async Task Waiting_for_free_memory_ends_when_memory_is_released_or_after_a_short_timeout()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        Reservation held = Hold("a", 90);
        Task waiting = _accounts.Budget.WaitAsync(cancellation);
        held.Touch();
        Assert.False(waiting.IsCompleted);
        held.Remove(10);
        await waiting.WaitAsync(TimeSpan.FromMinutes(1), cancellation);

        waiting = _accounts.Budget.WaitAsync(cancellation);
        Assert.False(waiting.IsCompleted);
        _time.Advance(TimeSpan.FromMilliseconds(50));
        await waiting.WaitAsync(TimeSpan.FromMinutes(1), cancellation);
    }

    private Reservation Hold(string account, long bytes, Action? evict = null)
    {
        Reservation reservation = _accounts.Of(account).Reserve(evict ?? (() => { }));
        Assert.True(reservation.TryAdd(bytes));
        return reservation;
    }
}
