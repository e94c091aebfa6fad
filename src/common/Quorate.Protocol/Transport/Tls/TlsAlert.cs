using System.Security.Authentication;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>The reason that the other side sends when it closes a TLS connection (RFC 8446 §6.2).</summary>
internal static class TlsAlert
{
    public const int BadCertificate = 42;
    public const int NoApplicationProtocol = 120;

    /// <summary>Returns the alert that caused an error; null if there is none, or the system does not report it.</summary>
    public static int? CodeOf(Exception? error) => (error?.GetBaseException() as TlsAlertException)?.Code
        ?? (OpenSslReason.Of(error) - OpenSslReason.AlertOffset is >= 0 and <= byte.MaxValue and var code ? code : null);

    /// <summary>Describes the alert that caused an error; null if there is none.</summary>
    public static string? Of(Exception? error) => CodeOf(error) is { } code ? Describe(code) : null;

    /// <summary>Whether either side has refused the other, as opposed to losing the connection.</summary>
    public static bool IsRefusal(Exception error) =>
        CodeOf(error) is not null || error.GetBaseException() is AuthenticationException;

    public static bool IsAboutCertificate(int code) => code is (>= BadCertificate and <= 46) or 48 or 116;

    public static string Describe(int code) => "remote error: tls: " + code switch
    {
        10 => "unexpected message",
        20 => "bad record MAC",
        22 => "record overflow",
        40 => "handshake failure",
        BadCertificate => "bad certificate",
        43 => "unsupported certificate",
        44 => "revoked certificate",
        45 => "expired certificate",
        46 => "unknown certificate",
        47 => "illegal parameter",
        48 => "unknown certificate authority",
        49 => "access denied",
        50 => "decode error",
        51 => "decrypt error",
        70 => "protocol version",
        71 => "insufficient security",
        80 => "internal error",
        86 => "inappropriate fallback",
        90 => "user canceled",
        100 => "no renegotiation",
        109 => "missing extension",
        110 => "unsupported extension",
        112 => "unrecognized name",
        116 => "certificate required",
        NoApplicationProtocol => "no application protocol",
        _ => $"alert({code})",
    };
}
