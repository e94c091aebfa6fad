using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Replication.Requests;

namespace Quorate.Replication.Tests.Members;

public sealed class SlowStartRequestLimiterTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task The_limit_grows_with_completed_requests_and_falls_back_when_idle()
    {
        var slots = new SlowStartRequestLimiter(_time, TaskCreationOptions.None);
        Assert.Equal(8, await FillAsync(slots));
        int held = 8;
        for (int request = 0; request < 160; request++)
        {
            slots.Release();
            held += await FillAsync(slots) - 1;
        }

        Assert.Equal(18, held);
        for (; held > 0; held--)
        {
            slots.Release();
        }

        _time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal(8, await FillAsync(slots));
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(1, true)]
    [InlineData(100, false)]
    public async Task A_request_waits_for_one_turn_of_a_busy_neighbour(int busyStreams, bool isSameAccount)
    {
        var slots = new SlowStartRequestLimiter(_time, TaskCreationOptions.None);
        var accounts = new Accounts();
        await FillAsync(slots);
        Call[] busy = [.. Enumerable.Range(0, busyStreams).Select(_ => new Call(accounts.Of("busy")))];
        Task[] backlog = [.. Enumerable.Range(0, 100).Select(index => slots.WaitAsync(busy[index % busyStreams], default))];
        Task single = slots.WaitAsync(new Call(accounts.Of(isSameAccount ? "busy" : "other")), default);

        slots.Release();
        Assert.Same(backlog[0], await Task.WhenAny([single, .. backlog]));
        slots.Release();
        Assert.Same(single, await Task.WhenAny([single, .. backlog[1..]]));
    }

    private static async Task<int> FillAsync(SlowStartRequestLimiter slots)
    {
        using var full = new CancellationTokenSource();
        Task[] waits = [.. Enumerable.Range(0, 20).Select(_ => slots.WaitAsync(call: null, full.Token))];
        await full.CancelAsync();
        await Task.WhenAll(waits).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return waits.Count(wait => wait.IsCompletedSuccessfully);
    }

    private sealed class Call(Account account) : IQueuedCall
    {
        public Account Account => account;

        public bool IsCancelled => false;
    }
}
