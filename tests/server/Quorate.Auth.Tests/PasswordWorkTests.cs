namespace Quorate.Auth.Tests;

public sealed class PasswordWorkTests
{
    [Fact]
    public async Task Fewer_passwords_are_computed_at_once_than_there_are_cores()
    {
        int most = Math.Max(1, Environment.ProcessorCount - 1), running = 0, seen = 0;
        using var all = new SemaphoreSlim(0);
        using var release = new ManualResetEventSlim();
        Task<int>[] work = [.. Enumerable.Range(0, most + 3).Select(number => PasswordWork.RunAsync(() =>
        {
            int now = Interlocked.Increment(ref running);
            InterlockedMax(ref seen, now);
            all.Release();
            release.Wait();
            Interlocked.Decrement(ref running);
            return number;
        }, CancellationToken.None))];
        for (int begun = 0; begun < most; begun++)
        {
            await all.WaitAsync();
        }

        using var canceled = new CancellationTokenSource();
        Task<int> givenUp = PasswordWork.RunAsync(() => 0, canceled.Token);
        await canceled.CancelAsync();
        await Assert.ThrowsAsync<OperationCanceledException>(() => givenUp);
        release.Set();

        Assert.Equal(Enumerable.Range(0, most + 3), await Task.WhenAll(work));
        Assert.Equal(most, seen);
    }

    /// <summary>A hash that cannot be read would be answered at once, and the time would tell who is no user.</summary>
    [Fact]
    public void The_password_of_nobody_is_compared_like_any_other()
    {
        AuthStore store = TestStore.Create();
        Assert.False(BCrypt.Net.BCrypt.Verify("", store.UnmatchableHash));
        Assert.StartsWith("$2a$04$", store.UnmatchableHash);
    }

    private static void InterlockedMax(ref int target, int value)
    {
        for (int old = Volatile.Read(ref target); value > old; old = Volatile.Read(ref target))
        {
            Interlocked.CompareExchange(ref target, value, old);
        }
    }
}
