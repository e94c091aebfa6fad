using Quorate.Diagnostics.Supervision;

namespace Quorate.Server.Tests.Operations;

public sealed class HeapCheckTests
{
    private static readonly TimeSpan s_tick = TimeSpan.FromSeconds(0.5);

    private readonly HeapCheck _check = new();
    private HeapCheck.Sample _now;

    [Theory]
    [InlineData(0.99, 5, true, HeapCheck.FullChecks)]
    [InlineData(0.99, 1, true, HeapCheck.FutileCollections)]
    [InlineData(0.10, 1, false, HeapCheck.FullChecks)]
    [InlineData(0.70, 5, true, 0)]
    [InlineData(0.99, 0, true, 0)]
    public void The_heap_is_full_if_allocations_keep_failing_or_full_collections_take_all_the_time(double paused,
        int collections, bool hasRoom, int expectedCheck) =>
        Assert.Equal(expectedCheck, Enumerable.Range(1, 100).FirstOrDefault(_ => Check(paused, collections, hasRoom)));

    [Fact]
    public void Shortages_that_pass_do_not_add_up() => Assert.DoesNotContain(Enumerable.Range(0, 100),
        number => number % HeapCheck.FullChecks == 0 ? Check(0.1, 1, hasRoom: true) : Check(1, 10, hasRoom: false));

    private bool Check(double paused, int collections, bool hasRoom) => _check.StaysFull(
        _now = new(_now.Time + s_tick, _now.Paused + (paused * s_tick), _now.Collections + collections, hasRoom));
}
