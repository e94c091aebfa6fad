using System.Security.Cryptography;

namespace Quorate.Transport.Tls;

/// <summary>OpenSSL's reason codes for TLS errors (SSL_R_…). Unlike their texts, they are the same in all versions.</summary>
internal static class OpenSslReason
{
    public const int NoSharedCipher = 193;
    public const int NoPeerCertificate = 199;
    public const int NoApplicationProtocol = 235;
    public const int UnsupportedProtocol = 258;
    public const int UnexpectedEof = 294;

    /// <summary>The reason for a received alert is its code plus this.</summary>
    public const int AlertOffset = 1000;

    private const int SslLibrary = 20;

    /// <summary>Returns null unless the root cause is an error of libssl, whose packed code .NET keeps as HResult.</summary>
    public static int? Of(Exception? error) => (error?.GetBaseException() as CryptographicException)?.HResult switch
    {
        { } code when code >> 23 == SslLibrary => code & 0x7fffff,

        // OpenSSL 1.1 has a function code between the library and the reason.
        { } code when code >> 24 == SslLibrary => code & 0xfff,
        _ => null,
    };
}
