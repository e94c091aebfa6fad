using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Client.Connections;

/// <summary>Encrypts the connections to one endpoint with TLS, as <see cref="EtcdClientOptions.Tls"/> specifies.</summary>
internal sealed class EndpointTls(SslClientAuthenticationOptions? given)
{
    private readonly TlsClient? _client = given switch
    {
        FileTlsOptions files => files.Client,
        null => TlsClient.Default,
        _ => null,
    };

    private volatile string? _refusal;

    /// <summary>
    /// Why the member refused the last connection, such as "remote error: tls: certificate required"; null if it did not. With
    /// TLS 1.3, the refusal arrives when the client is already sending requests. HTTP clients then report only a lost connection.
    /// </summary>
    public string? Refusal => _refusal;

    /// <param name="host">The name that the member's certificate must be for, unless the options have another one.</param>
    /// <exception cref="AuthenticationException">
    /// The client does not accept the member, or the member refused the client.
    /// </exception>
    /// <exception cref="IOException">The connection was lost during the handshake.</exception>
    public async Task<Stream> SecureAsync(Stream connection, string host, CancellationToken cancellation)
    {
        string? certificateError = null;
        _refusal = null;
        var stream = new AlertAwareSslStream(connection, alert => _refusal = alert);
        try
        {
            SslClientAuthenticationOptions options = _client?.CreateOptions(host, found => certificateError = found)
                ?? Complete(given!, host);
            options.ApplicationProtocols = [SslApplicationProtocol.Http2];
            await TlsClient.HandshakeAsync(stream, options, cancellation).ConfigureAwait(false);
            return stream;
        }
        catch (Exception error)
        {
            await stream.DisposeAsync().ConfigureAwait(false);
            string guess = error is IOException ? "still wait to join its cluster, or expect http://" : "expect http://";
            string reason = certificateError ?? TlsAlert.Of(error)
                ?? $"the TLS handshake failed: {error.GetBaseException().Message} (does the member {guess}?)";
            throw error switch
            {
                AuthenticationException => new AuthenticationException(reason),
                IOException when TlsAlert.CodeOf(error) is { } alert => new TlsAlertException(alert),
                IOException => new IOException(reason),
                _ => error,
            };
        }
    }

    /// <summary>
    /// Copies options that the user of the library created. If they have no policy for certificate chains, the copy gets one that
    /// downloads nothing. By default, .NET would download the certificates that a member's certificate refers to.
    /// </summary>
    private static SslClientAuthenticationOptions Complete(SslClientAuthenticationOptions given, string host) => new()
    {
        TargetHost = string.IsNullOrEmpty(given.TargetHost) ? host : given.TargetHost,
        AllowRenegotiation = given.AllowRenegotiation,
        AllowTlsResume = given.AllowTlsResume,
        CertificateChainPolicy = given.CertificateChainPolicy ?? new X509ChainPolicy
        {
            RevocationMode = given.CertificateRevocationCheckMode,
            DisableCertificateDownloads = true,
        },
        CertificateRevocationCheckMode = given.CertificateRevocationCheckMode,
        CipherSuitesPolicy = given.CipherSuitesPolicy,
        ClientCertificateContext = given.ClientCertificateContext,
        ClientCertificates = given.ClientCertificates,
        EnabledSslProtocols = given.EnabledSslProtocols,
        EncryptionPolicy = given.EncryptionPolicy,
        LocalCertificateSelectionCallback = given.LocalCertificateSelectionCallback,
        RemoteCertificateValidationCallback = given.RemoteCertificateValidationCallback,
    };
}
