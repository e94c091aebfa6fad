using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>Tells whether a client may have refused the server's certificate because of the name that it has called.</summary>
internal static class MissingNameAdvice
{
    /// <summary>Returns the remedy for the log; null if the handshake has failed for another reason.</summary>
    public static string? Find(TlsHandshakeState attempt, TlsFiles tls)
    {
        if (attempt.Refusal is not null || TlsAlert.CodeOf(attempt.Failure) != TlsAlert.BadCertificate)
        {
            return null;
        }

        var own = CertificateNames.Of(tls.Own.Read().TargetCertificate);
        string add = tls.Issued is null ? "issue the certificate in --cert-file with it"
            : "add it to --cluster-secret-hosts on all members";
        if (attempt.ServerName.Length > 0)
        {
            return own.Match(attempt.ServerName) ? null
                : $"the client calls {attempt.ServerName}, and the server's certificate lacks that name: {add}";
        }

        // A client that calls an IP address does not say which. Behind NAT or a load balancer, it is not the socket's address.
        string others = own.Addresses.Count == 0 ? "" : $" other than {string.Join(", ", own.Addresses)}";
        return $"if the client calls an IP address{others}, {add}. Otherwise check the client's CA";
    }
}
