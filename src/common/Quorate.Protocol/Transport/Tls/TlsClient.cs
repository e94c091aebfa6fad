using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// Performs the client side of TLS. The client's certificate is read again for each connection, so that a renewed one takes
/// effect. It is sent with its intermediate certificates. Nothing is downloaded to verify the server's certificate.
/// </summary>
/// <param name="trust">Verifies servers; null to accept any server.</param>
/// <param name="own">The client's certificate; null for none.</param>
internal sealed class TlsClient(CertificateTrust? trust, ICertificateSource? own)
{
    /// <summary>A client without a certificate that trusts the authorities of the operating system.</summary>
    public static TlsClient Default { get; } = new(CertificateTrust.System, own: null);

    public CertificateTrust? Trust => trust;

    public ICertificateSource? Own => own;

    /// <summary>
    /// The name for which server certificates must be valid, instead of the host that is connected to; empty for none.
    /// </summary>
    public string ServerName { get; init; } = "";

    /// <summary>Another name for which server certificates may be valid; empty for none.</summary>
    public string AlternativeName { get; init; } = "";

    public SslProtocols Protocols { get; init; } = SslProtocols.Tls12 | SslProtocols.Tls13;

    /// <summary>An additional check of server certificates. Returns the reason for a refusal, or null.</summary>
    public Func<X509Certificate2, string?>? Check { get; init; }

    /// <summary>
    /// Called after each check of a server's certificate, with the host, the certificate, and the reason for refusing it, which
    /// is null if it is accepted.
    /// </summary>
    public Action<string, X509Certificate2?, string?>? Checked { get; init; }

    /// <summary>Called with the host and the reason when a server refuses this client.</summary>
    public Action<string, string>? Refused { get; init; }

    /// <summary>
    /// Called with the certificates and the connection of each server that is accepted. Its result is disposed when the TLS
    /// stream closes.
    /// </summary>
    public Func<IReadOnlyList<X509Certificate2>, Stream, IDisposable?>? Register { get; init; }

    /// <summary>Performs a TLS handshake on a connection.</summary>
    /// <param name="connection">The connection. It is closed if the handshake fails.</param>
    /// <param name="host">The host that is connected to.</param>
    /// <param name="protocols">The application protocols to offer, in order of preference; none to offer nothing.</param>
    /// <exception cref="AuthenticationException">The server was refused. The message has the reason in Go's wording.</exception>
    /// <exception cref="IOException">The connection was lost, or a file is unreadable.</exception>
    public async Task<SslStream> ConnectAsync(Stream connection, string host, CancellationToken cancellation,
        params SslApplicationProtocol[] protocols)
    {
        SslStream stream = Refused is null && Register is null ? new SslStream(connection)
            : new AlertAwareSslStream(connection, alert => Refused?.Invoke(host, alert));
        string? certificateError = null;
        try
        {
            SslClientAuthenticationOptions options = CreateOptions(host, found => certificateError = found,
                Register is null ? null : sent => ((AlertAwareSslStream)stream).Registration ??= Register(sent, connection));
            options.ApplicationProtocols = protocols.Length > 0 ? [.. protocols] : null;
            await HandshakeAsync(stream, options, cancellation).ConfigureAwait(false);
            return stream;
        }
        catch (Exception error)
        {
            if (error is AuthenticationException && certificateError is not null)
            {
                _ = stream is AlertAwareSslStream alerts ? alerts.CloseRefusedAsync() : stream.DisposeAsync().AsTask();
                throw new AuthenticationException(certificateError);
            }

            await stream.DisposeAsync().ConfigureAwait(false);

            // In TLS 1.2, a member refuses the client's certificate during the handshake, so its alert arrives here. In TLS 1.3
            // it arrives with the first read, where AlertAwareSslStream reports it.
            if (TlsAlert.CodeOf(error) is { } alert && TlsAlert.IsAboutCertificate(alert))
            {
                Refused?.Invoke(host, TlsAlert.Describe(alert));
            }

            throw;
        }
    }

    /// <summary>
    /// Performs a handshake. If the options' callback refuses the server, this throws before any data is sent, normally just
    /// after the handshake. The caller must then close the stream.
    /// </summary>
    /// <remarks>
    /// Within the handshake, .NET can refuse only with the alert "handshake failure", which Go logs as "bad record MAC", at every
    /// attempt. And if two members refused each other so early, neither would log "bad certificate", which scripts wait for.
    /// </remarks>
    /// <param name="options">They are changed, so they must serve no other connection.</param>
    public static async Task HandshakeAsync(SslStream stream, SslClientAuthenticationOptions options,
        CancellationToken cancellation)
    {
        bool isRefused = false;
        bool isOver = false;

        // A completed handshake may leave a session, and resuming it need not verify the server again. So where the options
        // allow that, as a user's own may, a refused server must not get that far.
        if (!options.AllowTlsResume && options.RemoteCertificateValidationCallback is { } accepts)
        {
            options.RemoteCertificateValidationCallback = (sender, certificate, chain, errors) =>
            {
                isRefused |= !accepts(sender, certificate, chain, errors);

                // Nobody looks at the result of a renegotiation afterwards, so it must fail at once.
                return !(isRefused && isOver);
            };
        }

        await stream.AuthenticateAsClientAsync(options, cancellation).ConfigureAwait(false);
        isOver = true;
        if (isRefused)
        {
            throw new AuthenticationException("the server's certificate was refused");
        }
    }

    /// <summary>Creates options for clients that perform the handshake themselves, for example behind a web proxy.</summary>
    /// <param name="host">The host that is connected to; null to use the one that the stream was given.</param>
    public SslClientAuthenticationOptions CreateOptions(string? host = null, Action<string>? refused = null,
        Action<IReadOnlyList<X509Certificate2>>? accepted = null) => new()
        {
            TargetHost = host,
            EnabledSslProtocols = TlsVersions.Available(Protocols),

            // Do not resume sessions: a resumed session lacks the intermediate certificates, and it would continue to use an
            // outdated client certificate.
            AllowTlsResume = false,
            ClientCertificateContext = own?.Read(),
            CertificateChainPolicy = (trust ?? CertificateTrust.Of([])).CreatePolicy(),
            RemoteCertificateValidationCallback = (sender, certificate, chain, _) =>
            {
                string called = host ?? (sender as SslStream)?.TargetHostName ?? "";
                string name = ServerName.Length > 0 ? ServerName : called;
                string? error = GetValidationError(certificate as X509Certificate2, chain, name);
                Checked?.Invoke(called, certificate as X509Certificate2, error);
                if (error is not null)
                {
                    refused?.Invoke(error);
                }
                else if (certificate is X509Certificate2 leaf && chain is not null)
                {
                    accepted?.Invoke(CertificateTrust.Sent(leaf, chain));
                }

                return error is null;
            },
        };

    /// <summary>Returns why the server's certificate is refused; null if it is accepted.</summary>
    private string? GetValidationError(X509Certificate2? certificate, X509Chain? chain, string name)
    {
        if (trust is null)
        {
            return null;
        }

        if (certificate is null || chain is null)
        {
            return "tls: the server showed no certificate";
        }

        bool hasAlternative = AlternativeName.Length > 0 && CertificateNames.Of(certificate).Match(AlternativeName);
        return trust.GetServerError(certificate, chain, hasAlternative ? AlternativeName : name) ?? Check?.Invoke(certificate);
    }
}
