using System.Collections.Concurrent;
using System.Security.Cryptography.X509Certificates;
using Quorate.Diagnostics.Logging;

namespace Quorate.Http.Tls;

/// <summary>
/// Logs the reason when this member refuses the certificate of a peer that it connects to, or the peer refuses this member's.
/// While the reason for a host stays the same, it is logged at most once in 30 seconds.
/// </summary>
internal sealed class OutboundTlsRejectionLog(EtcdLog log)
{
    private const long RepeatMilliseconds = 30_000;

    private readonly ConcurrentDictionary<string, (string Reason, long At)> _rejected = new();
    private readonly ConcurrentDictionary<string, (string Reason, long At)> _refused = new();

    /// <param name="error">The reason for the refusal; null if the certificate was accepted.</param>
    public void LogRejected(string host, X509Certificate2? certificate, string? error)
    {
        if (error is null)
        {
            return;
        }

        if (ShouldLog(_rejected, host, error))
        {
            string description = certificate is null
                ? ""
                : $"{certificate.Subject}, serial {certificate.SerialNumber.ToLowerInvariant()}";
            log.Warn("rejected the certificate of a peer", ("remote-host", host), ("certificate", description), ("error", error));
        }
    }

    /// <summary>Logs that a peer has refused this member's certificate.</summary>
    /// <param name="alert">The reason that the peer has sent.</param>
    public void LogRefused(string host, string alert)
    {
        if (ShouldLog(_refused, host, alert))
        {
            log.Warn("a peer rejected the certificate of this member", ("remote-host", host), ("error", alert));
        }
    }

    private static bool ShouldLog(ConcurrentDictionary<string, (string Reason, long At)> reported, string host, string reason)
    {
        long now = Environment.TickCount64;
        if (reported.TryGetValue(host, out (string Reason, long At) last) && last.Reason == reason
            && now - last.At < RepeatMilliseconds)
        {
            return false;
        }

        reported[host] = (reason, now);
        return true;
    }
}
