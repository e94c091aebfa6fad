namespace Quorate.Fairness.Tests;

public sealed class HeapPlanTests
{
    private const long MiB = 1 << 20;

    [Theory]
    [InlineData(96, 0)]
    [InlineData(96, 0.5)]
    [InlineData(96, 1)]
    [InlineData(768, 0)]
    [InlineData(768, 1)]
    public void All_parts_at_their_limits_fit_into_the_heap_together(long heap, double fullness)
    {
        var plan = new HeapPlan(() => heap * MiB);
        long sum = Hold(plan, HeapConsumer.Keys, (long)(fullness * plan.DataLimit));

        foreach (HeapConsumer part in Enum.GetValues<HeapConsumer>()
            .Where(part => part is >= HeapConsumer.Tokens and not HeapConsumer.Watchers))
        {
            sum += Hold(plan, part, plan.LimitOf(part));
        }

        Assert.InRange(sum / MiB, heap * 2 / 3, heap - 8);
    }

    /// <summary>These are the limits of 0.6.0, the highest of any release.</summary>
    [Theory]
    [InlineData(128, 57)]
    [InlineData(256, 135)]
    [InlineData(1024, 600)]
    [InlineData(65_536, 39_711)]
    public void A_container_holds_all_data_that_an_earlier_release_accepted(long container, long limit) =>
        Assert.Equal(limit, new HeapPlan(() => HeapPlan.HeapOf(container * MiB)).DataLimit / MiB);

    [Theory]
    [InlineData(192)]
    [InlineData(768)]
    [InlineData(49_152)]
    public void Data_at_its_capacity_still_leaves_room_for_calls(long heap)
    {
        var plan = new HeapPlan(() => heap * MiB);

        Hold(plan, HeapConsumer.Keys, plan.DataCapacity);

        Assert.InRange(plan.RoomFor(HeapConsumer.Calls), 8 * MiB, heap * MiB / 20);
    }

    [Theory]
    [InlineData(96, 6, 14)]
    [InlineData(96, 24, 23)]
    [InlineData(192, 12, 28)]
    [InlineData(192, 24, 34)]
    [InlineData(384, 24, 57)]
    [InlineData(768, 24, 115)]
    public void The_reserve_of_the_collector_grows_by_half_of_a_young_generation_that_is_too_large(long heap, long young,
        long reserve) => Assert.Equal(reserve, YoungGeneration.ReserveOf(heap * MiB, young * MiB) / MiB);

    [Theory]
    [InlineData(1000, 750)]
    [InlineData(750, 750)]
    [InlineData(100, 100)]
    public void A_host_without_a_limit_counts_like_a_container_of_its_size(long available, long heap) =>
        Assert.Equal(heap, ProcessMemory.HeapOf(available, highLoad: 900));

    [Fact]
    public void Clients_do_not_lower_the_limit_of_the_data_but_lose_their_room_to_it()
    {
        var plan = new HeapPlan(() => 96 * MiB);
        long limit = plan.DataLimit;

        Array.ForEach([HeapConsumer.Tokens, HeapConsumer.Connections, HeapConsumer.Calls], part =>
            Hold(plan, part, plan.LimitOf(part)));
        Assert.Equal((limit, 5), (plan.DataLimit, plan.ClientRoom / MiB));

        Hold(plan, HeapConsumer.Keys, 10 * MiB);
        Assert.Equal(-4, plan.ClientRoom / MiB);
        plan.LoadingBytes = 10 * MiB;
        Assert.Equal(-14, plan.ClientRoom / MiB);
    }

    [Fact]
    public void The_memory_of_TLS_counts_against_the_container()
    {
        var plan = new HeapPlan(() => 96 * MiB, container: () => 128 * MiB) { NativeBytes = () => 50 * MiB };
        Hold(plan, HeapConsumer.Connections, 30 * MiB);
        Hold(plan, HeapConsumer.Keys, 20 * MiB);

        Assert.Equal(-3 * MiB / 2, plan.ClientRoom);
    }

    [Fact]
    public void A_smaller_planned_memory_shrinks_the_buffers_but_not_the_room_for_data()
    {
        HeapPlan whole = new(() => 3072 * MiB), planned = new(() => 3072 * MiB, memory: 128 * MiB);

        Assert.Equal((whole.DataLimit, 16 * MiB), (planned.DataLimit, planned.LimitOf(HeapConsumer.Events)));
    }

    [Fact]
    public void Calls_find_room_beside_streams_whose_share_the_data_has_taken_but_further_streams_do_not()
    {
        var plan = new HeapPlan(() => 96 * MiB) { StreamBytes = () => 20 * MiB };
        var accounts = new Accounts(FairScheduler.Shared, MemoryBudget.Within(plan, maxRequest: 2 * MiB));
        Assert.True(accounts.Create().CountCalls().TryAdd(20 * MiB));

        Hold(plan, HeapConsumer.Keys, plan.DataLimit);

        Assert.False(accounts.Create().CountCalls().TryAdd(MiB, accounts.Budget.StreamHeadroom));
        Assert.True(accounts.Create().CountCalls().TryAdd(2 * MiB, accounts.Budget.CallHeadroom));
    }

    [Fact]
    public void The_names_of_users_who_fill_the_memory_can_still_be_listed()
    {
        var plan = new HeapPlan(() => 768 * MiB);
        var accounts = new Accounts(FairScheduler.Shared, MemoryBudget.Within(plan, maxRequest: 2 * MiB));

        Hold(plan, HeapConsumer.Users, plan.DataLimit);

        Assert.True(accounts.Create().CountCalls().TryAdd(plan.DataLimit / 6));
    }

    [Fact]
    public void The_budget_shrinks_as_the_data_grows()
    {
        var plan = new HeapPlan(() => 96 * MiB);
        var budget = MemoryBudget.Within(plan, maxRequest: 2 * MiB);
        long before = budget.Limit;

        Hold(plan, HeapConsumer.Keys, plan.DataLimit);

        Assert.Equal((32 * MiB, 8 * MiB), (before, budget.Limit));
    }

    [Fact]
    public void Short_calls_of_many_connections_share_the_free_heap_while_small_calls_and_streams_still_pass()
    {
        var plan = new HeapPlan(() => 96 * MiB);
        var accounts = new Accounts(FairScheduler.Shared, MemoryBudget.Within(plan, maxRequest: 2 * MiB));
        Hold(plan, HeapConsumer.Connections, plan.RoomFor(HeapConsumer.Connections) - (20 * MiB));

        List<CallMemory> calls = Start(32 << 10);
        Assert.Equal((320, 1280, 5000), (calls.Count, Start(4 << 10).Count, Start(4 << 10, isShort: false).Count));

        calls.ForEach(call => call.ReleaseAll());
        Assert.Equal(160, Start(32 << 10).Count);

        List<CallMemory> Start(int bytes, bool isShort = true) => [.. Enumerable.Range(0, 5000)
            .Select(_ => new CallMemory(accounts.Create().StartCharges(), isShort)).Where(call => call.TryCharge(bytes))];
    }

    [Fact]
    public void The_reservations_of_streams_do_not_raise_the_limit_of_short_calls()
    {
        var accounts = new Accounts(FairScheduler.Shared, new MemoryBudget(() => 48 * MiB, TimeProvider.System, () => 5 * MiB));
        bool TryCall(long bytes, bool isShort) => new CallMemory(accounts.Create().StartCharges(), isShort).TryCharge(bytes);

        Assert.True(TryCall(20 * MiB, isShort: false));

        Assert.Equal(160, Enumerable.Range(0, 1000).Count(_ => TryCall(32 << 10, isShort: true)));
    }

    [Theory]
    [InlineData(768, 480, true)]
    [InlineData(768, 57, false)]
    [InlineData(96, 57, false)]
    public void Growth_may_go_unnoticed_until_the_next_tick_only_if_a_quorum_has_ample_room(long heap, long peer, bool isAmple)
    {
        var plan = new HeapPlan(() => heap * MiB) { QuorumLimit = peer * MiB };
        plan.FitClients();

        plan.Register(HeapConsumer.Keys, () => plan.DataLimit);
        (bool wasFull, long log) = (plan.IsFull, plan.LimitOf(HeapConsumer.Log));
        plan.FitClients();

        Assert.Equal((!isAmple, true, isAmple), (wasFull, plan.IsFull, plan.LimitOf(HeapConsumer.Log) < log));
    }

    private static long Hold(HeapPlan plan, HeapConsumer part, long bytes)
    {
        plan.Register(part, () => bytes);
        plan.FitClients();
        return bytes;
    }
}
