using System.Net.Security;
using System.Runtime.InteropServices;
using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// Makes OpenSSL send a TLS alert that tells a client why its certificate is refused. .NET's validation callback cannot choose
/// the alert, and causes "handshake failure". So this class installs its own callback, through which OpenSSL has the certificate
/// verified. Where that is not possible, .NET's callback makes the same decision.
/// </summary>
internal static unsafe class HandshakeAlerts
{
    /// <summary>SSL_VERIFY_PEER and SSL_VERIFY_FAIL_IF_NO_PEER_CERT.</summary>
    private const int RequireCertificate = 3;

    // The results of a verification (X509_V_ERR_…) for which OpenSSL sends the alerts of these names.
    private const int CertificateExpired = 10;
    private const int UnknownCa = 20;
    private const int CertificateRevoked = 23;
    private const int BadCertificate = 28;

    /// <summary>
    /// Installs <see cref="TlsHandshakeState.Verify"/>, and turns off the resumption of sessions, which would bypass it.
    /// </summary>
    /// <returns>
    /// False if the caller must try again, because OpenSSL's connection exists only once the client's hello has been read. True
    /// if the callback is installed, or can never be installed on this platform.
    /// </returns>
    public static bool TryInstall(SslStream? stream)
    {
        if (!OpenSslConnection.IsAvailable)
        {
            return true;
        }

        if (OpenSslConnection.Of(stream) is not { } handle)
        {
            return false;
        }

        nint connection = handle.DangerousGetHandle();
        delegate* unmanaged<nint, nint, int> callback = &Verify;
        ((delegate* unmanaged<nint, nint, nint, void>)OpenSsl.Function("SSL_CTX_set_cert_verify_callback"))(
            Get("SSL_get_SSL_CTX", connection), (nint)callback, 0);
        ((delegate* unmanaged<nint, int, nint, void>)OpenSsl.Function("SSL_set_verify"))(connection, RequireCertificate, 0);
        ForbidResumption(connection);
        GC.KeepAlive(handle);
        return true;
    }

    /// <summary>
    /// Turns off session tickets and the session cache. The first connections of a shared OpenSSL context may already have
    /// promised their clients a TLS 1.2 ticket. That is harmless: by the time a client has the ticket, the context is set to
    /// ignore tickets.
    /// </summary>
    private static void ForbidResumption(nint connection)
    {
        // SSL_OP_NO_TICKET, SSL_CTRL_SET_SESS_CACHE_MODE and SSL_SESS_CACHE_OFF.
        const int NoTicket = 0x4000, SetCacheMode = 44, Off = 0;
        nint context = Get("SSL_get_SSL_CTX", connection);
        ((delegate* unmanaged<nint, ulong, ulong>)OpenSsl.Function("SSL_CTX_set_options"))(context, NoTicket);
        ((delegate* unmanaged<nint, int, nint, nint, nint>)OpenSsl.Function("SSL_CTX_ctrl"))(context, SetCacheMode, Off, 0);
        ((delegate* unmanaged<nint, nuint, int>)OpenSsl.Function("SSL_set_num_tickets"))(connection, 0);
    }

    [UnmanagedCallersOnly]
    private static int Verify(nint store, nint argument)
    {
        // There is no current handshake state if a client renegotiates on an established connection. Its certificate is then
        // refused below, because Go refuses renegotiation too.
        TlsHandshakeState? attempt = TlsHandshakeState.Current.Value;
        List<X509Certificate2> sent = [];
        try
        {
            nint list = Get("X509_STORE_CTX_get0_untrusted", store);
            int count = ((delegate* unmanaged<nint, int>)OpenSsl.Function("OPENSSL_sk_num"))(list);
            var element = (delegate* unmanaged<nint, int, nint>)OpenSsl.Function("OPENSSL_sk_value");
            for (int index = 0; index < count; index++)
            {
                sent.Add(new X509Certificate2(element(list, index)));
            }

            if (attempt?.Verify?.Invoke(sent) == true)
            {
                return 1;
            }
        }
        catch (Exception error)
        {
            // An exception that reached OpenSSL would end the process.
            attempt?.Refusal = $"tls: failed to parse client certificate: {error.Message}";
        }
        finally
        {
            sent.ForEach(certificate => certificate.Dispose());
        }

        int result = ResultFor(attempt?.Refusal ?? "");
        ((delegate* unmanaged<nint, int, void>)OpenSsl.Function("X509_STORE_CTX_set_error"))(store, result);
        return 0;
    }

    private static int ResultFor(string refusal)
    {
        bool Is(string reason) => refusal.StartsWith(CertificateTrust.ErrorPrefix + reason, StringComparison.Ordinal);

        return refusal switch
        {
            _ when Is(CertificatePathBuilder.UnknownAuthority) => UnknownCa,
            _ when Is(ParsedCertificate.Expired) => CertificateExpired,
            _ when refusal.EndsWith(CertificateRevocationFile.Revoked, StringComparison.Ordinal) => CertificateRevoked,
            _ => BadCertificate,
        };
    }

    private static nint Get(string function, nint owner) => ((delegate* unmanaged<nint, nint>)OpenSsl.Function(function))(owner);
}
