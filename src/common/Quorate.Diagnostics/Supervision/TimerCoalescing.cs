namespace Quorate.Diagnostics.Supervision;

/// <summary>
/// Lets the periodic checks of a process run at the same moment of each second. Waking the timer thread and the thread pool costs
/// an idle member more than the checks do.
/// </summary>
internal static class TimerCoalescing
{
    private const int Second = 1000;

    /// <summary>Each process has its own moment, so that the members on one host do not all pause together.</summary>
    private static readonly int s_phase = Random.Shared.Next(Second);

    /// <summary>Changes a delay of a second or more by up to half a second. Delays in virtual time stay exact.</summary>
    public static TimeSpan Coalesce(this TimeProvider time, TimeSpan delay) =>
        time == TimeProvider.System ? EndOnSecond(Environment.TickCount64 + s_phase, delay) : delay;

    /// <param name="now">In milliseconds.</param>
    internal static TimeSpan EndOnSecond(long now, TimeSpan delay) => delay.TotalMilliseconds < Second ? delay
        : TimeSpan.FromMilliseconds(((now + (long)delay.TotalMilliseconds + (Second / 2)) / Second * Second) - now);
}
