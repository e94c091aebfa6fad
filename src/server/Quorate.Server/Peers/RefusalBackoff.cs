using System.Net.Sockets;
using Quorate.Transport.Tls;

namespace Quorate.Server.Peers;

/// <summary>
/// Slows the dialing of a peer with which TLS is refused again and again. Only an operator can cure that, and each attempt costs
/// both sides a handshake. Other failures never start it, so a peer that restarts is found as soon as ever. Thread-safe.
/// </summary>
internal sealed class RefusalBackoff(TimeProvider time)
{
    /// <summary>About a second of dialing for both streams, which covers the replacement of a few files.</summary>
    private const int ToleratedRefusals = 20;

    private static readonly TimeSpan s_pause = TimeSpan.FromSeconds(4);

    private long _refusals;

    public bool IsActive => Interlocked.Read(ref _refusals) >= ToleratedRefusals;

    public void NoteFailure(Exception error)
    {
        if (TlsAlert.IsRefusal(error))
        {
            Interlocked.Increment(ref _refusals);
        }
        else if (error.GetBaseException() is SocketException { SocketErrorCode: SocketError.ConnectionRefused })
        {
            Reset();
        }
    }

    /// <summary>Called when a stream opens in either direction. A repaired peer thus ends the pause by dialing.</summary>
    public void Reset() => Interlocked.Exchange(ref _refusals, 0);

    /// <summary>Waits while the backoff is active, for one pause at most.</summary>
    /// <param name="step">The usual time between two dials, within which a reset is noticed.</param>
    public async Task WaitAsync(TimeSpan step, CancellationToken cancellation)
    {
        long start = time.GetTimestamp();
        while (IsActive && time.GetElapsedTime(start) < s_pause)
        {
            await Task.Delay(step, time, cancellation).ConfigureAwait(false);
        }
    }
}
