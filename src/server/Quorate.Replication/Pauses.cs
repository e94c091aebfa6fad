namespace Quorate.Replication;

/// <summary>Delays for code that also runs under the simulator's virtual time.</summary>
internal static class Pauses
{
    /// <summary>
    /// Like <see cref="Task.Delay(TimeSpan, TimeProvider, CancellationToken)"/>, but a cancelled wait continues on the thread
    /// that cancels it. Task.Delay would continue on the thread pool, and no two runs under virtual time would be the same. The
    /// timer keeps running after a cancellation, so use this for short waits only.
    /// </summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public static Task PauseAsync(this TimeProvider time, TimeSpan length, CancellationToken cancellation) =>
        Task.Delay(length, time, CancellationToken.None).WaitAsync(cancellation);
}
