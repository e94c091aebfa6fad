namespace Quorate.Tests.Waiting;

/// <summary>Polls until a condition becomes true, and fails the test if that takes too long.</summary>
internal static class Eventually
{
    /// <summary>Waits until another thread in this process makes the condition true.</summary>
    public static Task HoldsAsync(Func<bool> condition, Func<string>? describe = null) =>
        PollAsync(() => Task.FromResult(condition()), describe, seconds: 60, pause: 5);

    /// <inheritdoc cref="HoldsAsync(Func{bool}, Func{string})"/>
    public static Task HoldsAsync(Func<Task<bool>> condition) => PollAsync(condition, null, seconds: 60, pause: 5);

    /// <summary>Waits for a condition in another process. Polls less often, because each check is expensive.</summary>
    /// <param name="describe">Returns details for the failure message.</param>
    public static Task HoldsAsync(Func<Task<bool>> condition, Func<string> describe, int seconds = 60) =>
        PollAsync(condition, describe, seconds, pause: 50);

    /// <param name="pause">The time between two attempts, in milliseconds.</param>
    private static async Task PollAsync(Func<Task<bool>> condition, Func<string>? describe, int seconds, int pause)
    {
        long deadline = Environment.TickCount64 + (seconds * 1000L);
        while (!await condition())
        {
            if (Environment.TickCount64 >= deadline)
            {
                Assert.Fail($"after {seconds} s the condition is still false: {describe?.Invoke()}");
            }

            await Task.Delay(pause);
        }
    }
}
