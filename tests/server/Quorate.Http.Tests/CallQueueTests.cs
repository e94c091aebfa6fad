using Quorate.Http.Http2;

namespace Quorate.Http.Tests;

public sealed class CallQueueTests
{
    [Fact]
    public async Task CallQueue_runs_every_call_that_concurrent_threads_add()
    {
        const int Callers = 8, Calls = 20_000;
        int done = 0;
        await Task.WhenAll(Enumerable.Range(0, Callers).Select(_ => Task.Run(async () =>
        {
            for (int call = 0; call < Calls; call++)
            {
                if (call % 100 == 0)
                {
                    await CallQueue.EnterAsync();
                }

                CallQueue.Add(() => Interlocked.Increment(ref done));
            }
        })));
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        while (Volatile.Read(ref done) < Callers * Calls)
        {
            // The code after this await runs on a CallQueue thread, once all calls that were queued earlier have started.
            await CallQueue.EnterAsync();
            Assert.False(Thread.CurrentThread.IsThreadPoolThread);
            limit.Token.ThrowIfCancellationRequested();
        }
    }
}
