using Quorate.Http.Http2;

namespace Quorate.Http.Tests;

public sealed class CancellationQueueTests
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task A_call_is_cancelled_only_after_the_callbacks_of_the_call_before_it_have_returned()
    {
        using CancellationTokenSource first = new(), second = new();
        using var mayReturn = new ManualResetEventSlim();
        var firstSawSecond = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        var secondWasCancelled = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        first.Token.Register(() => firstSawSecond.SetResult(!mayReturn.Wait(s_timeout) || second.IsCancellationRequested));
        second.Token.Register(() => secondWasCancelled.SetResult(true));

        var queue = new CancellationQueue();
        queue.Add(first);
        queue.Add(second);
        mayReturn.Set();

        Assert.False(await firstSawSecond.Task.WaitAsync(s_timeout));
        Assert.True(await secondWasCancelled.Task.WaitAsync(s_timeout));
    }

    [Fact]
    public async Task A_callback_that_throws_does_not_prevent_later_cancellations()
    {
        using CancellationTokenSource first = new(), second = new();
        var secondWasCancelled = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        first.Token.Register(() => throw new InvalidOperationException());
        second.Token.Register(() => secondWasCancelled.SetResult(true));

        var queue = new CancellationQueue();
        queue.Add(first);
        queue.Add(second);

        Assert.True(await secondWasCancelled.Task.WaitAsync(s_timeout));
    }
}
