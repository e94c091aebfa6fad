using Quorate.Fairness;

namespace Quorate.Auth;

/// <summary>
/// Computes password hashes, which are slow on purpose, on one thread fewer than there are cores, but at least one. Without that
/// limit, a few dozen logins would stop writes and elections for seconds. The threads have the normal priority, because with a
/// lower one they would also yield to other programs.
/// </summary>
internal static class PasswordWork
{
    private static readonly int s_most = Math.Max(1, Environment.ProcessorCount - 1);
    private static readonly SemaphoreSlim s_free = new(s_most);
    private static readonly DedicatedThreadPool s_threads = new("password", s_most, kept: 1);

    /// <summary>Runs a computation when a thread is free. A computation that is cancelled before that never starts.</summary>
    public static async Task<T> RunAsync<T>(Func<T> compute, CancellationToken cancellation)
    {
        await s_free.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            return await s_threads.RunAsync(compute).ConfigureAwait(false);
        }
        finally
        {
            s_free.Release();
        }
    }

    /// <inheritdoc cref="DedicatedThreadPool.Prepare"/>
    internal static void Prepare() => s_threads.Prepare();
}
