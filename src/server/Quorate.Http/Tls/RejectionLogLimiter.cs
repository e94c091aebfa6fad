using System.Net;

namespace Quorate.Http.Tls;

/// <summary>Keeps a caller that is refused for days from filling the log. Thread-safe.</summary>
internal sealed class RejectionLogLimiter(TimeProvider time, int linesPerMinute = 3)
{
    private const int MaxCounted = 1024;

    private readonly Lock _lock = new();
    private readonly Dictionary<(IPAddress?, string?, string), int> _counts = [];
    private long _start = time.GetTimestamp();

    /// <summary>
    /// Counts a rejected connection. Returns true if the same address, certificate and reason have already had their lines
    /// in this minute, so that another warning is not needed.
    /// </summary>
    public bool IsRepeated(TlsHandshakeState attempt) =>
        IsRepeated((attempt.Caller as IPEndPoint)?.Address, attempt.Certificate?.Description, attempt.Reason);

    /// <inheritdoc cref="IsRepeated(TlsHandshakeState)"/>
    public bool IsRepeated(IPAddress? address, string? certificate, string reason)
    {
        // Compare only the letters of the reason, because it can contain the current time.
        (IPAddress?, string?, string) key = (address, certificate, string.Concat(reason.Where(char.IsLetter)));
        lock (_lock)
        {
            if (time.GetElapsedTime(_start).TotalMinutes >= 1 || _counts.Count >= MaxCounted)
            {
                _counts.Clear();
                _start = time.GetTimestamp();
            }

            return (_counts[key] = _counts.GetValueOrDefault(key) + 1) > linesPerMinute;
        }
    }
}
