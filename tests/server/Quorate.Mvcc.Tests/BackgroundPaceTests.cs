using Microsoft.Extensions.Time.Testing;
using Quorate.Simulation.Disks;

namespace Quorate.Mvcc.Tests;

public sealed class BackgroundPaceTests
{
    [Theory]
    [InlineData(10, 2, 1)]
    [InlineData(10, 100, 20)]
    [InlineData(60, 2, 120)]
    public void An_urgent_job_pauses_less_if_writes_are_few_and_steps_are_quick(int step, int writes, int pause)
    {
        var time = new FakeTimeProvider();
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        var pace = new BackgroundPace(store.Keyspace, time) { IsUrgent = true };
        Assert.True(pace.TryBegin());
        for (int count = 0; count < writes; count++)
        {
            store.Put("key", "value");
        }

        time.Advance(TimeSpan.FromMilliseconds(step));
        pace.End();

        Assert.Equal(pause, pace.DueIn.TotalMilliseconds);
    }

    /// <summary>Each step works for 10 ms. The free steps at the beginning must not be paid for later.</summary>
    [Theory]
    [InlineData(0, 20)]
    [InlineData(15, 5)]
    [InlineData(400, 0)]
    public async Task Waiting_counts_toward_the_pause_and_not_as_work(int waited, int pause)
    {
        var time = new FakeTimeProvider();
        using var store = new TestStore(new SimulatedDisk(1).Mount(), "/db");
        var pace = new BackgroundPace(store.Keyspace, time);
        for (int step = 1; step <= 66; step++)
        {
            store.Put("key", "value");
            time.Advance(TimeSpan.FromMilliseconds(10));
            using (pace.BeginWait())
            {
                time.Advance(TimeSpan.FromMilliseconds(waited));
            }

            ValueTask counting = pace.CountAsync(BackgroundPace.BytesPerStep, CancellationToken.None);

            Assert.Equal(step < 64 ? 0 : pause, Math.Max(pace.DueIn.TotalMilliseconds, 0));
            time.Advance(TimeSpan.FromMilliseconds(step < 64 ? 0 : pause));
            await counting;
        }
    }
}
