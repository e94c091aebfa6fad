namespace Quorate.Transport.Tls;

/// <summary>The reason that the other side sends when it closes a TLS connection (RFC 8446 §6.2), in Go's wording.</summary>
internal static class TlsAlert
{
    /// <returns>Null if the error does not come from the other side.</returns>
    public static string? Of(Exception? error)
    {
        // The alert is in OpenSSL's message, for example: "error:0A000412:SSL routines::sslv3 alert bad certificate".
        const string Alert = " alert ";
        for (; error is not null; error = error.InnerException)
        {
            int start = error.Message.IndexOf(Alert, StringComparison.Ordinal);
            if (start >= 0)
            {
                string name = error.Message[(start + Alert.Length)..].TrimEnd('.');
                return "remote error: tls: " + name switch
                {
                    "unknown ca" => "unknown certificate authority",
                    "certificate expired" => "expired certificate",
                    "certificate revoked" => "revoked certificate",
                    _ => name,
                };
            }
        }

        return null;
    }
}
