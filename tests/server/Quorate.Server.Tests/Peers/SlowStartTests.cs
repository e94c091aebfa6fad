using Microsoft.Extensions.Time.Testing;
using Quorate.Server.Peers;

namespace Quorate.Server.Tests.Peers;

public sealed class SlowStartTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task The_limit_grows_with_completed_requests_and_falls_back_when_idle()
    {
        var slots = new SlowStart(_time);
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

    private static async Task<int> FillAsync(SlowStart slots)
    {
        using var full = new CancellationTokenSource();
        Task[] waits = [.. Enumerable.Range(0, 20).Select(_ => slots.WaitAsync(full.Token))];
        await full.CancelAsync();
        await Task.WhenAll(waits).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return waits.Count(wait => wait.IsCompletedSuccessfully);
    }
}
