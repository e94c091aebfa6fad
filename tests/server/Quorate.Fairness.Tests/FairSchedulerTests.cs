using Microsoft.Extensions.Time.Testing;

namespace Quorate.Fairness.Tests;

/// <summary>
/// Tests the order in which the scheduler runs jobs. The scheduler has no threads here, and each step of a job takes one time
/// slice of virtual time.
/// </summary>
public sealed class FairSchedulerTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly FairScheduler _scheduler;
    private readonly Accounts _accounts;
    private readonly List<char> _steps = [];

    public FairSchedulerTests()
    {
        _scheduler = new FairScheduler(maxThreads: 0, _time);
        _accounts = new Accounts(_scheduler, new MemoryBudget(1, _time));
    }

    [Fact]
    public void A_caller_with_many_jobs_gets_no_more_processor_time_than_a_caller_with_a_single_job()
    {
        for (int job = 0; job < 50; job++)
        {
            _ = WorkAsync("greedy", 'g', steps: 100);
        }

        _ = WorkAsync("modest", 'm', steps: 100);
        Run(100);

        Assert.InRange(_steps.Count(step => step == 'm'), 49, 51);
    }

    [Fact]
    public void A_caller_whose_jobs_run_longer_before_yielding_is_scheduled_less_often()
    {
        _ = WorkAsync("long", 'l', steps: 100, turnsPerStep: 9);
        _ = WorkAsync("short", 's', steps: 1000);
        Run(200);

        Assert.InRange(_steps.Count(step => step == 'l'), 19, 22);
    }

    [Fact]
    public void A_new_job_runs_before_the_long_running_jobs_of_the_same_caller()
    {
        for (int job = 0; job < 10; job++)
        {
            _ = WorkAsync("kubernetes", 'l', steps: 100);
        }

        Run(50);
        Task small = WorkAsync("kubernetes", 's', steps: 1);
        Run(1);

        Assert.True(small.IsCompletedSuccessfully);
    }

    [Fact]
    public void A_steady_flow_of_small_jobs_does_not_starve_a_long_job_of_the_same_caller()
    {
        Task list = WorkAsync("kubernetes", 'l', steps: 20);
        Task small = Task.CompletedTask;
        for (int turn = 0; turn < 200; turn++)
        {
            small = small.IsCompleted ? WorkAsync("kubernetes", 's', steps: 1) : small;
            Run(1);
        }

        Assert.True(list.IsCompletedSuccessfully);
    }

    [Fact]
    public void A_caller_gets_no_extra_processor_time_for_having_been_idle()
    {
        _ = WorkAsync("early", 'e', steps: 1000);
        _ = WorkAsync("early", 'e', steps: 1000);
        Run(500);
        _steps.Clear();
        _ = WorkAsync("late", 'l', steps: 1000);
        Run(100);

        Assert.InRange(_steps.Count(step => step == 'l'), 49, 52);
    }

    [Fact]
    public void A_steady_caller_is_not_starved_by_callers_that_come_and_go()
    {
        const int Crowd = 50;
        _ = WorkAsync("steady", 's', steps: 1000);
        int arrived = 0;
        for (int turn = 0; turn < 40 * Crowd; turn++)
        {
            while (arrived - _steps.Count(step => step == 'o') < Crowd)
            {
                _ = WorkAsync($"occasional {arrived++}", 'o', steps: 1);
            }

            Run(1);
        }

        Assert.InRange(string.Concat(_steps).Split('s').Max(overtakers => overtakers.Length), 1, 2 * Crowd);
    }

    [Fact]
    public void A_new_caller_does_not_wait_for_a_round_of_the_busy_ones()
    {
        for (int caller = 0; caller < 50; caller++)
        {
            _ = WorkAsync($"busy {caller}", 'b', steps: 100, turnsPerStep: 1 + (caller / 50.0));
        }

        Run(1020);
        Task small = WorkAsync("new", 's', steps: 1);
        Run(2);

        Assert.True(small.IsCompletedSuccessfully);
    }

    [Fact]
    public async Task Jobs_run_on_threads_of_the_scheduler_and_not_on_the_thread_pool()
    {
        Job job = new Accounts().Create().StartJob();
        bool isOnPool = await Task.Run(async () =>
        {
            await job.TurnAsync();
            return Thread.CurrentThread.IsThreadPoolThread;
        });

        Assert.False(isOnPool);
    }

    private void Run(int turns)
    {
        for (int turn = 0; turn < turns; turn++)
        {
            Assert.True(_scheduler.RunTurn());
        }
    }

    private async Task WorkAsync(string account, char name, int steps, double turnsPerStep = 1)
    {
        Job job = _accounts.Of(account).StartJob();
        for (int step = 0; step < steps; step++)
        {
            await job.TurnAsync();
            _steps.Add(name);
            _time.Advance(FairScheduler.Turn * turnsPerStep);
        }
    }
}
