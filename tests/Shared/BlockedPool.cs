namespace Quorate.Tests.Waiting;

/// <summary>Starves the thread pool of the whole process. A test that uses it must run alone.</summary>
internal static class BlockedPool
{
    /// <summary>Runs an action on a thread of its own while the pool runs nothing.</summary>
    public static Task RunAsync(Action action) =>
        Task.Factory.StartNew(() => Run(action), default, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private static void Run(Action action)
    {
        ThreadPool.GetMinThreads(out int least, out _);
        ThreadPool.GetMaxThreads(out int most, out int ports);
        var free = new ManualResetEventSlim();
        try
        {
            Assert.True(ThreadPool.SetMaxThreads(least, ports));
            int blocked = 0, blockers = ThreadPool.ThreadCount + least + 1;
            for (int count = 0; count < blockers; count++)
            {
                ThreadPool.QueueUserWorkItem(_ =>
                {
                    Interlocked.Increment(ref blocked);
                    free.Wait();
                });
            }

            // Earlier tests may still occupy some of the threads.
            Assert.True(SpinWait.SpinUntil(() =>
            {
                ThreadPool.GetAvailableThreads(out int available, out _);
                return available == 0 && Volatile.Read(ref blocked) > 0;
            }, TimeSpan.FromSeconds(30)));
            action();
            Assert.True(blocked < blockers, "the pool has had a free thread");
        }
        finally
        {
            ThreadPool.SetMaxThreads(most, ports);
            free.Set();
        }
    }
}
