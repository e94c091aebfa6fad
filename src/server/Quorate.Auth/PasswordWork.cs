using System.ComponentModel;
using System.Runtime.InteropServices;
using Quorate.Fairness;

namespace Quorate.Auth;

/// <summary>
/// Computes password hashes, which are slow on purpose, without disturbing the member: on fewer threads than there are cores, and
/// with a low priority. Otherwise a few dozen logins would stop writes and elections for seconds.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static partial class PasswordWork
{
    /// <summary>With this nice value, a thread gets a third of a normal thread's share of a busy core.</summary>
    private const int Niceness = 5;

    private static readonly int s_most = Math.Max(1, Environment.ProcessorCount - 1);
    private static readonly SemaphoreSlim s_free = new(s_most);
    private static readonly ThreadGroup s_threads = new("password", s_most, kept: 1) { Initialize = LowerPriority };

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

    /// <inheritdoc cref="ThreadGroup.Prepare"/>
    internal static void Prepare() => s_threads.Prepare();

    private static void LowerPriority()
    {
        Thread.CurrentThread.Priority = ThreadPriority.BelowNormal;
        if (OperatingSystem.IsLinux())
        {
            // On Linux, .NET ignores thread priorities. This call affects only the calling thread.
            _ = SetPriority(0, 0, Niceness);
        }
    }

    [LibraryImport("libc", EntryPoint = "setpriority")]
    private static partial int SetPriority(int which, uint who, int niceness);
}
