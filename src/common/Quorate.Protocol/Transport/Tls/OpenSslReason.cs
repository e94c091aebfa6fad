using System.Security.Cryptography;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>OpenSSL's reason codes for TLS errors (SSL_R_…). Unlike their texts, they are the same in all versions.</summary>
internal static class OpenSslReason
{
    public const int NoSharedCipher = 193;
    public const int NoPeerCertificate = 199;
    public const int NoApplicationProtocol = 235;
    public const int UnsupportedProtocol = 258;
    public const int UnexpectedEof = 294;

    /// <summary>The reason for a received alert is the alert's code plus this offset.</summary>
    public const int AlertOffset = 1000;

    private const int SslLibrary = 20;

    /// <summary>
    /// Returns the reason code if the root cause is an error of libssl; otherwise null. .NET keeps OpenSSL's packed error code as
    /// HResult. In OpenSSL 3, its low 23 bits are the reason, and the bits above them name the library.
    /// </summary>
    public static int? Of(Exception? error) => (error?.GetBaseException() as CryptographicException)?.HResult switch
    {
        { } code when code >> 23 == SslLibrary => code & 0x7fffff,

        // OpenSSL 1.1 has the library in the top 8 bits, then a function code, and the reason in the low 12 bits.
        { } code when code >> 24 == SslLibrary => code & 0xfff,
        _ => null,
    };
}
