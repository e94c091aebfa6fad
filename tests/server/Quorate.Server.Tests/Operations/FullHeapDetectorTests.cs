using Quorate.Diagnostics.Supervision;

namespace Quorate.Server.Tests.Operations;

public sealed class FullHeapDetectorTests
{
    private readonly FullHeapDetector _check = new();
    private FullHeapDetector.Sample _now;

    /// <param name="seconds">The time between checks. Collections delay them.</param>
    /// <param name="expectedCheck">The first check that finds the heap full; 0 for none.</param>
    [Theory]
    [InlineData(0.5, 0.99, 5, 7)]
    [InlineData(2, 0.99, 20, 2)]
    [InlineData(2, 0.99, 1, 15)]
    [InlineData(0.5, 0.70, 5, 0)]
    [InlineData(0.5, 0.99, 0, 0)]
    public void The_heap_is_full_if_many_full_collections_take_all_the_time(double seconds, double paused, int collections,
        int expectedCheck) =>
        Assert.Equal(expectedCheck, Enumerable.Range(1, 100).FirstOrDefault(_ => Check(seconds, paused, collections)));

    [Fact]
    public void Shortages_that_pass_do_not_add_up() =>
        Assert.DoesNotContain(Enumerable.Range(0, 100), number => Check(0.5, number % 7 == 0 ? 0.1 : 1, collections: 10));

    private bool Check(double seconds, double paused, int collections)
    {
        var time = TimeSpan.FromSeconds(seconds);
        return _check.StaysFull(_now = new(_now.Time + time, _now.Paused + (paused * time), _now.Collections + collections));
    }
}
