namespace Quorate.Diagnostics.Supervision;

/// <summary>
/// Aligns the periodic checks of a process to the same moment of each second, so that they share one wake-up. Waking the timer
/// thread and the thread pool costs an idle member more than the checks themselves.
/// </summary>
internal static class TimerCoalescing
{
    private const int Second = 1000;

    /// <summary>Each process has its own moment, so that the members on one host do not all pause together.</summary>
    private static readonly int s_phase = Random.Shared.Next(Second);

    /// <summary>
    /// Lengthens or shortens a delay by up to half a second, so that it ends at the moment of the second at which this process
    /// wakes up. Delays below a second, and those on a clock other than the system's, stay exact.
    /// </summary>
    public static TimeSpan Coalesce(this TimeProvider time, TimeSpan delay) =>
        time == TimeProvider.System ? EndOnSecond(Environment.TickCount64 + s_phase, delay) : delay;

    /// <param name="now">The current time in milliseconds, shifted by the phase of this process.</param>
    internal static TimeSpan EndOnSecond(long now, TimeSpan delay) => delay.TotalMilliseconds < Second ? delay
        : TimeSpan.FromMilliseconds(((now + (long)delay.TotalMilliseconds + (Second / 2)) / Second * Second) - now);
}
