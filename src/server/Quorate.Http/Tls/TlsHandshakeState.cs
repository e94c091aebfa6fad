using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Quorate.Http.Listening;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Http.Tls;

/// <summary>
/// The state of one incoming connection's TLS handshake: what <c>TlsAcceptor</c> needs to decide whether to admit the connection,
/// and to log the reason if it is refused.
/// </summary>
internal sealed class TlsHandshakeState
{
    public const string NoCertificate = "tls: client didn't provide a certificate";

    /// <summary>
    /// The handshake to which the running code belongs; null once that handshake has succeeded.
    /// <see cref="HandshakeErrorCapture"/> needs it, because Kestrel reports the reason of a failed handshake only in its log.
    /// </summary>
    public static readonly AsyncLocal<TlsHandshakeState?> Current = new();

    private long _native;
    private int _handshakes;

    public EndPoint? Caller { get; init; }

    public ConnectionCapacity? Memory { get; init; }

    /// <summary>The TLS stream; null until the client's hello has arrived.</summary>
    public SslStream? Stream { get; set; }

    /// <summary>
    /// Returns whether the client's certificates are accepted, and sets <see cref="Refusal"/> if not. It is null if the listener
    /// demands no certificate.
    /// </summary>
    public Func<IReadOnlyList<X509Certificate2>, bool>? Verify { get; set; }

    public string ServerName { get; set; } = "";

    /// <summary>
    /// The data of the client's certificate, copied because the certificate object does not outlive the handshake. It is set only
    /// if the certificate was refused or the listener checks addresses; otherwise it is null.
    /// </summary>
    public CallerCertificate? Certificate { get; set; }

    /// <summary>The reason why the client is refused; null if there is none so far.</summary>
    public string? Refusal { get; set; }

    /// <summary>Whether the client is refused only because its certificate is not for the address that it calls from.</summary>
    public bool LacksAddress { get; set; }

    /// <summary>Whether the handshake got as far as the check of the client's certificate.</summary>
    public bool IsChecked { get; set; }

    /// <summary>The certificate that has been verified and accepted; null if there is none.</summary>
    public AdmittedCertificate? Admission { get; set; }

    /// <summary>Whether the connection has carried a request in HTTP/1.</summary>
    public bool IsHttp1 { get; set; }

    /// <summary>Whether the caller is to reconnect, because its certificate expires soon or is no longer trusted.</summary>
    public bool HasNotice { get; set; }

    public bool IsAdmitted { get; set; }

    /// <summary>The first exception that Kestrel has logged for the handshake; null if there is none.</summary>
    public Exception? Failure { get; set; }

    /// <summary>The reason in the wording of Go's TLS library, for which operators search in the log.</summary>
    public string Reason
    {
        get
        {
            if (Refusal is not null)
            {
                return Refusal;
            }

            return Failure is null or OperationCanceledException
                ? "tls: the handshake was not finished in time"
                : Describe(Failure);
        }
    }

    /// <summary>Whether the caller closed the connection before the end of the handshake, without being refused.</summary>
    public bool WasAbandoned => Refusal is null && Failure is { } failure and not OperationCanceledException && IsEof(failure);

    /// <summary>
    /// Updates this connection's share in the memory estimate: the bytes that OpenSSL holds for it beyond those of an ordinary
    /// connection, and whether it is in a handshake.
    /// </summary>
    public void CountNative(long bytes, int handshakes = 0)
    {
        Memory?.AddNative(bytes - _native);
        Memory?.AddHandshakes(handshakes - _handshakes);
        (_native, _handshakes) = (bytes, handshakes);
    }

    private static bool IsEof(Exception failure) =>
        failure is IOException || OpenSslReason.Of(failure) == OpenSslReason.UnexpectedEof;

    private static string Describe(Exception failure) => OpenSslReason.Of(failure) switch
    {
        _ when IsEof(failure) => "EOF",
        OpenSslReason.UnsupportedProtocol => "tls: client offered only unsupported versions",
        OpenSslReason.NoPeerCertificate => NoCertificate,
        OpenSslReason.NoSharedCipher => "tls: no cipher suite supported by both client and server",
        _ => TlsAlert.Of(failure) ?? LibraryErrorRewriter.OfHandshake(failure) ?? failure.GetBaseException().Message,
    };
}
