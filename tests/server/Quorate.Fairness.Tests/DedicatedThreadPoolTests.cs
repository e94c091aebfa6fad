namespace Quorate.Fairness.Tests;

/// <summary>Tests a group for which the system allows one thread, although it may have more.</summary>
public sealed class DedicatedThreadPoolTests
{
    private readonly DedicatedThreadPool _group;
    private int _allowed = 1;

    public DedicatedThreadPoolTests() => _group = new DedicatedThreadPool("test", most: 4, kept: 1)
    {
        StartThread = thread => (_allowed-- > 0 ? thread : throw new OutOfMemoryException()).UnsafeStart(),
    };

    [Fact]
    public async Task Each_step_of_a_caller_finds_the_thread_of_the_step_before()
    {
        for (int step = 0; step < 1000; step++)
        {
            Assert.Equal("test", await _group.RunAsync(() => Thread.CurrentThread.Name, mayWait: false));
        }
    }

    [Fact]
    public async Task Work_waits_for_the_busy_thread_or_is_refused_until_the_shortage_ends()
    {
        using var release = new ManualResetEventSlim();
        Task<bool> busy = _group.RunAsync(() => release.Wait(TimeSpan.FromMinutes(1)));
        Task<int> waiting = _group.RunAsync(() => 1);
        await Assert.ThrowsAsync<IOException>(() => _group.RunAsync(() => 2, mayWait: false));
        Assert.False(waiting.IsCompleted);

        _allowed = 1;
        Assert.Equal(3, await _group.RunAsync(() => 3, mayWait: false));
        Assert.Equal(1, await waiting);
        release.Set();
        Assert.True(await busy);
    }

    [Fact]
    public async Task The_thread_outlives_work_that_throws()
    {
        await Assert.ThrowsAsync<FormatException>(() => _group.RunAsync<int>(() => throw new FormatException()));
        Assert.Equal(1, await _group.RunAsync(() => 1));
    }
}
