namespace Quorate.Auth.Tests;

[Collection(nameof(PasswordWork))]
public sealed class PasswordWorkTests
{
    [Fact]
    public async Task Concurrent_password_hashing_leaves_one_core_free()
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
        Task<int> queued = PasswordWork.RunAsync(() => 0, canceled.Token);
        await canceled.CancelAsync();
        await Assert.ThrowsAsync<OperationCanceledException>(() => queued);
        release.Set();

        Assert.Equal(Enumerable.Range(0, most + 3), await Task.WhenAll(work));
        Assert.Equal(most, seen);
    }

    [Fact]
    public async Task Hashing_does_not_yield_to_other_programs() => Assert.Equal(ThreadPriority.Normal,
        await PasswordWork.RunAsync(() => Thread.CurrentThread.Priority, CancellationToken.None));

    /// <summary>
    /// The password of an unknown user is checked against a dummy hash. If that hash were malformed, bcrypt would fail at once,
    /// and the short response time would reveal that the user does not exist.
    /// </summary>
    [Fact]
    public void The_dummy_hash_for_unknown_users_is_a_valid_bcrypt_hash_of_the_configured_cost()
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
