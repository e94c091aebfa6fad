using Quorate.Http.Http2;

namespace Quorate.Http.Tests;

public sealed class CallQueueTests
{
    [Fact]
    public async Task No_call_is_left_behind_however_many_come_at_once()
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
            // Each waits for its turn behind what came before it.
            await CallQueue.EnterAsync();
            Assert.False(Thread.CurrentThread.IsThreadPoolThread);
            limit.Token.ThrowIfCancellationRequested();
        }
    }
}
