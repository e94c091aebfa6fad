using System.ComponentModel;
using System.Runtime.InteropServices;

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

    private static readonly SemaphoreSlim s_free = new(Math.Max(1, Environment.ProcessorCount - 1));

    /// <summary>Runs a computation when a thread is free. A computation that is cancelled before that never starts.</summary>
    public static async Task<T> RunAsync<T>(Func<T> compute, CancellationToken cancellation)
    {
        await s_free.WaitAsync(cancellation).ConfigureAwait(false);
        var computed = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        try
        {
            new Thread(Run) { Name = "password", IsBackground = true, Priority = ThreadPriority.BelowNormal }.Start();
        }
        catch
        {
            s_free.Release();
            throw;
        }

        return await computed.Task.ConfigureAwait(false);

        void Run()
        {
            if (OperatingSystem.IsLinux())
            {
                // On Linux, .NET ignores thread priorities. This call affects only the calling thread.
                _ = SetPriority(0, 0, Niceness);
            }

            try
            {
                computed.TrySetResult(compute());
            }
            catch (Exception error)
            {
                computed.TrySetException(error);
            }
            finally
            {
                s_free.Release();
            }
        }
    }

    [LibraryImport("libc", EntryPoint = "setpriority")]
    private static partial int SetPriority(int which, uint who, int niceness);
}
