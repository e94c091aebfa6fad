using Quorate.Diagnostics.Supervision;

namespace Quorate.Server.Tests.Operations;

public sealed class TimerCoalescingTests
{
    [Theory]
    [InlineData(7003, 1000, 997)]
    [InlineData(6998, 1000, 1002)]
    [InlineData(7499, 1000, 501)]
    [InlineData(7500, 2000, 2500)]
    [InlineData(7300, 200, 200)]
    public void A_delay_of_a_second_or_more_ends_on_the_nearest_second(long now, long delay, long expected) =>
        Assert.Equal(expected, TimerCoalescing.EndOnSecond(now, TimeSpan.FromMilliseconds(delay)).TotalMilliseconds);
}
