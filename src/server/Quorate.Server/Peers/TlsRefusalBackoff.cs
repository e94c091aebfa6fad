using System.Net.Sockets;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Server.Peers;

/// <summary>
/// Dials a peer less often once many TLS handshakes with it were refused. Only an operator can repair the certificates, and each
/// attempt costs both sides a handshake. Other failures do not count, so a peer that merely restarts is found without delay.
/// Thread-safe.
/// </summary>
internal sealed class TlsRefusalBackoff(TimeProvider time)
{
    /// <summary>
    /// The backoff begins after this many refused handshakes. The two streams to a peer make this many attempts in about a
    /// second. That is long enough for an operator to replace a certificate and its key, which do not match for a moment.
    /// </summary>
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

    /// <summary>
    /// Ends the backoff. It is called when a stream opens in either direction, so a peer whose certificates were repaired ends
    /// the pause as soon as it connects to this member. It is also called when the peer's port refuses a connection, as during a
    /// restart.
    /// </summary>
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
