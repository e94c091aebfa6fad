using Quorate.Replication.Queues;

namespace Quorate.Replication.Tests.Members;

/// <summary>
/// A worker is one of a member's loops, such as the apply loop. Each worker has its own thread, but short work runs inline, that
/// is, on the thread that would otherwise wake the worker.
/// </summary>
public sealed class WorkerTests
{
    [Fact]
    public void A_short_work_item_for_an_idle_worker_loop_runs_inline_on_the_thread_that_queues_it()
    {
        var loop = new Loop { CanBeShort = true };
        loop.StartThread();
        loop.WaitUntilAsleep();

        loop.Enqueue(() => { });

        Assert.Equal(Environment.CurrentManagedThreadId, loop.LastThread);
        loop.Stop();
    }

    [Fact]
    public void A_long_work_item_runs_on_the_dedicated_thread_of_the_worker_loop()
    {
        var loop = new Loop();
        loop.StartThread();
        using var done = new ManualResetEventSlim();

        loop.Enqueue(done.Set);

        done.Wait(TestContext.Current.CancellationToken);
        Assert.NotEqual(Environment.CurrentManagedThreadId, loop.LastThread);
        loop.Stop();
    }

    [Fact]
    public void A_worker_loop_runs_a_work_item_that_is_queued_while_another_item_runs_inline_on_a_callers_thread()
    {
        var loop = new Loop { CanBeShort = true };
        loop.StartThread();
        loop.WaitUntilAsleep();
        using var later = new ManualResetEventSlim();

        loop.Enqueue(() => Task.Run(() => loop.Enqueue(later.Set), TestContext.Current.CancellationToken)
            .Wait(TestContext.Current.CancellationToken));

        later.Wait(TestContext.Current.CancellationToken);
        loop.Stop();
    }

    [Fact]
    public void A_worker_loop_fires_a_timer_that_a_work_item_set_while_running_inline_on_a_callers_thread()
    {
        var loop = new Loop { CanBeShort = true };
        loop.StartThread();
        loop.WaitUntilAsleep();

        loop.Enqueue(() => loop.DueAt = Environment.TickCount64 + 5);

        // No more work is queued, so the worker must wake up by itself when its timer is due.
        loop.TimerFired.Wait(TestContext.Current.CancellationToken);
        loop.Stop();
    }

    [Fact]
    public void A_work_item_that_throws_stops_its_worker_loop_even_if_the_item_ran_inline_on_a_callers_thread()
    {
        var loop = new Loop { CanBeShort = true };
        Exception? failure = null;
        loop.Failed = (_, error) => failure = error;
        loop.StartThread();
        loop.WaitUntilAsleep();

        loop.Enqueue(() => throw new InvalidOperationException("broken"));

        Assert.Equal("broken", failure?.Message);
        loop.Stop();
        int steps = loop.Steps;
        loop.Enqueue(() => { });
        Assert.Equal(steps, loop.Steps);
    }

    [Fact]
    public void A_worker_loop_runs_one_work_item_at_a_time_even_if_several_threads_queue_items()
    {
        const int Threads = 4, Each = 20_000;
        var loop = new Loop { CanBeShort = true };
        loop.StartThread();
        int done = 0;
        using var all = new ManualResetEventSlim();

        Parallel.For(0, Threads, new ParallelOptions { MaxDegreeOfParallelism = Threads }, _ =>
        {
            for (int count = 0; count < Each; count++)
            {
                // The increment is deliberately not atomic: parallel runs of the worker would lose counts.
                loop.Enqueue(() =>
                {
                    if (++done == Threads * Each)
                    {
                        all.Set();
                    }
                });
            }
        });

        all.Wait(TestContext.Current.CancellationToken);
        loop.Stop();
        Assert.Equal(1, loop.MaxConcurrency);
    }

    private sealed class Loop() : Worker("test")
    {
        private readonly System.Collections.Concurrent.ConcurrentQueue<Action> _work = new();
        private int _running;

        public bool CanBeShort { get; init; }

        public int LastThread { get; private set; }

        public int Steps { get; private set; }

        public int MaxConcurrency { get; private set; }

        /// <summary>When the timer fires, as a value of <see cref="Environment.TickCount64"/>; 0 for never.</summary>
        public long DueAt { get; set; }

        public ManualResetEventSlim TimerFired { get; } = new();

        protected override bool IsShort => CanBeShort;

        protected override TimeSpan DueIn =>
            DueAt == 0 ? Timeout.InfiniteTimeSpan : Left(TimeSpan.FromMilliseconds(DueAt - Environment.TickCount64));

        public void Enqueue(Action work)
        {
            _work.Enqueue(work);
            Wake();
        }

        /// <summary>
        /// Queues no-op work items until one runs on the calling thread, which happens only when the worker is asleep.
        /// </summary>
        public void WaitUntilAsleep()
        {
            do
            {
                Enqueue(() => { });
            }
            while (LastThread != Environment.CurrentManagedThreadId);
        }

        protected override void Work()
        {
            MaxConcurrency = Math.Max(MaxConcurrency, Interlocked.Increment(ref _running));
            Steps++;
            LastThread = Environment.CurrentManagedThreadId;
            if (_work.IsEmpty && DueAt != 0)
            {
                DueAt = 0;
                TimerFired.Set();
            }

            while (_work.TryDequeue(out Action? next))
            {
                next();
            }

            Interlocked.Decrement(ref _running);
        }
    }
}
