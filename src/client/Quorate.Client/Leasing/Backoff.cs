using Quorate.Protocol;

namespace Quorate.Client.Leasing;

/// <summary>The pauses between attempts. They double each time, from 100 ms to 2 s.</summary>
internal sealed class Backoff(TimeProvider time)
{
    private static readonly TimeSpan s_longest = TimeSpan.FromSeconds(2);

    private TimeSpan _next = TimeSpan.FromMilliseconds(100);

    public Task PauseAsync(CancellationToken cancellation)
    {
        TimeSpan pause = _next;
        _next = DoublingPause.After(pause, s_longest);
        return Task.Delay(pause, time, cancellation);
    }
}
