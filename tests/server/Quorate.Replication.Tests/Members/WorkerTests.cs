using Quorate.Replication.Queues;

namespace Quorate.Replication.Tests.Members;

/// <summary>A loop with a thread of its own, whose short work is done by whoever wakes it.</summary>
public sealed class WorkerTests
{
    [Fact]
    public void Short_work_of_a_sleeping_loop_is_done_where_it_is_woken()
    {
        var loop = new Loop { CanBeShort = true };
        loop.StartThread();
        loop.WaitUntilAsleep();

        loop.Give(() => { });

        Assert.Equal(Environment.CurrentManagedThreadId, loop.LastThread);
        loop.Stop();
    }

    [Fact]
    public void Long_work_is_done_on_the_loops_own_thread()
    {
        var loop = new Loop();
        loop.StartThread();
        using var done = new ManualResetEventSlim();

        loop.Give(done.Set);

        done.Wait(TestContext.Current.CancellationToken);
        Assert.NotEqual(Environment.CurrentManagedThreadId, loop.LastThread);
        loop.Stop();
    }

    [Fact]
    public void What_comes_while_another_thread_does_the_work_is_done_too()
    {
        var loop = new Loop { CanBeShort = true };
        loop.StartThread();
        loop.WaitUntilAsleep();
        using var later = new ManualResetEventSlim();

        loop.Give(() => Task.Run(() => loop.Give(later.Set), TestContext.Current.CancellationToken)
            .Wait(TestContext.Current.CancellationToken));

        later.Wait(TestContext.Current.CancellationToken);
        loop.Stop();
    }

    [Fact]
    public void Work_that_falls_due_after_another_thread_was_here_is_done_in_time()
    {
        var loop = new Loop { CanBeShort = true };
        loop.StartThread();
        loop.WaitUntilAsleep();

        loop.Give(() => loop.DueAt = Environment.TickCount64 + 5);

        // Nobody wakes it again.
        loop.CameByItself.Wait(TestContext.Current.CancellationToken);
        loop.Stop();
    }

    [Fact]
    public void A_failure_on_another_thread_ends_the_loop()
    {
        var loop = new Loop { CanBeShort = true };
        Exception? told = null;
        loop.Failed = (_, error) => told = error;
        loop.StartThread();
        loop.WaitUntilAsleep();

        loop.Give(() => throw new InvalidOperationException("broken"));

        Assert.Equal("broken", told?.Message);
        loop.Stop();
        int turns = loop.Turns;
        loop.Give(() => { });
        Assert.Equal(turns, loop.Turns);
    }

    [Fact]
    public void Many_threads_that_wake_it_never_run_it_twice_at_a_time_and_nothing_is_left()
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
                // Not atomic: the loop is the only one who counts.
                loop.Give(() =>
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
        Assert.Equal(1, loop.MostAtATime);
    }

    private sealed class Loop() : Worker("test")
    {
        private readonly System.Collections.Concurrent.ConcurrentQueue<Action> _work = new();
        private int _running;

        public bool CanBeShort { get; init; }

        public int LastThread { get; private set; }

        public int Turns { get; private set; }

        public int MostAtATime { get; private set; }

        /// <summary>On the clock of <see cref="Environment.TickCount64"/>; 0 for never.</summary>
        public long DueAt { get; set; }

        public ManualResetEventSlim CameByItself { get; } = new();

        protected override bool IsShort => CanBeShort;

        protected override TimeSpan DueIn =>
            DueAt == 0 ? Timeout.InfiniteTimeSpan : Left(TimeSpan.FromMilliseconds(DueAt - Environment.TickCount64));

        public void Give(Action work)
        {
            _work.Enqueue(work);
            Wake();
        }

        /// <summary>
        /// A loop that is given work while it falls asleep does it itself, so that one turn here comes after the sleep.
        /// </summary>
        public void WaitUntilAsleep()
        {
            do
            {
                Give(() => { });
            }
            while (LastThread != Environment.CurrentManagedThreadId);
        }

        protected override void Work()
        {
            MostAtATime = Math.Max(MostAtATime, Interlocked.Increment(ref _running));
            Turns++;
            LastThread = Environment.CurrentManagedThreadId;
            if (_work.IsEmpty && DueAt != 0)
            {
                DueAt = 0;
                CameByItself.Set();
            }

            while (_work.TryDequeue(out Action? next))
            {
                next();
            }

            Interlocked.Decrement(ref _running);
        }
    }
}
