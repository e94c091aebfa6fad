using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Quorate.Client.Connections;
using Quorate.Client.Members;
using Quorate.CommandLine;
using Quorate.Protocol.Text;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Proxies;
using Quorate.Protocol.Transport.Tls;
using Quorate.Tools;

namespace Quorate.Etcdctl.Diagnosis;

/// <summary>
/// Determines why an endpoint does not answer. After a call has failed, it connects to the endpoint again, step by step.
/// </summary>
/// <param name="names">The flags that the advice names, which differ for the destination of "make-mirror".</param>
/// <param name="proxies">The web proxies of the calls; null if they use none.</param>
internal sealed class ConnectionCheck(CredentialFlags names, WebProxies? proxies = null)
{
    private const byte AlertRecord = 0x15;
    private const byte SettingsFrame = 4;

    private const string NoGrpc = "the server does not speak gRPC: use the client port (usually 2379), not the peer port";

    private const string NoHandshake = "the server closes the connection before the TLS handshake: see whether a load balancer "
        + "has no running member";

    private static readonly TimeSpan s_limit = TimeSpan.FromSeconds(2);

    /// <summary>The first bytes of an HTTP/2 client: the preface and an empty settings frame (RFC 9113 §3.4).</summary>
    private static readonly byte[] s_greeting = [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, 4, 0, 0, 0, 0, 0];

    /// <summary>The greeting, and the shortest HEADERS frame.</summary>
    private static readonly byte[] s_request = [.. s_greeting, 0, 0, 1, 1, 5, 0, 0, 0, 1, 0x82];

    /// <summary>
    /// Returns one element for each endpoint: the text "endpoint: reason" if it cannot be reached, and null if it can.
    /// </summary>
    /// <param name="tls">The TLS options of the calls; null if they do not use TLS.</param>
    public Task<string?[]> FindCausesAsync(IReadOnlyList<string> endpoints, FileTlsOptions? tls,
        CancellationToken cancellation) =>
        Task.WhenAll(endpoints.Select(async endpoint =>
            await FindCauseAsync(endpoint, tls, cancellation).ConfigureAwait(false) is { } cause ? $"{endpoint}: {cause}"
                : null));

    private async Task<string?> FindCauseAsync(string endpoint, FileTlsOptions? tls, CancellationToken cancellation)
    {
        ClientEndpoint target = FileTlsOptions.ParseEndpoint(endpoint, tls);
        string? cause = await ConnectAsync(target, tls, SslApplicationProtocol.Http2, cancellation).ConfigureAwait(false);
        if (cause is not (NoGrpc or NoHandshake))
        {
            return cause;
        }

        var host = new WaitingMemberClient(new HttpConnector(tls?.Client ?? TlsClient.Default, proxies: null),
            target.ToUri(tls is not null), target.Place, target.ServerName);
        if (await host.TryDescribeAsync(s_limit, cancellation).ConfigureAwait(false) is { } waiting)
        {
            string state = waiting.JoinUrls is [""] ? "serves no clients" : "still waits with --join";
            return InvisibleCharEscaper.OneLine($"{waiting.Name} {state}: {waiting.Reason}");
        }

        // A waiting member ends a handshake for HTTP/2 before it shows its certificate. One for HTTP/1.1 reveals a refusal.
        return cause is NoHandshake
            && await ConnectAsync(target, tls, SslApplicationProtocol.Http11, cancellation).ConfigureAwait(false)
                is { } refusal and not NoGrpc ? refusal : cause;
    }

    private async Task<string?> ConnectAsync(ClientEndpoint target, FileTlsOptions? tls, SslApplicationProtocol protocol,
        CancellationToken cancellation)
    {
        EndPoint place = target.Place;
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(s_limit);
        try
        {
            // This throws if the endpoint needs a web proxy whose URL is malformed.
            _ = target.IsUnix ? null : proxies?.For(target.Host, target.Port);
            if (!target.UsesTls(tls is not null))
            {
                return await AskPlainAsync(place, limit.Token).ConfigureAwait(false) switch
                {
                    null => "the server does not respond without TLS: the endpoint must begin with https://",
                    [.., SettingsFrame] => null,
                    _ => NoGrpc,
                };
            }

            (string? cause, bool hasCertificate) = await TryTlsAsync(place, target.ServerName, tls, protocol, limit.Token)
                .ConfigureAwait(false);
            string remedy = tls?.Client.Own is null or CertificateKeyFiles ? "the endpoint must begin with http://"
                : "a profile or a cluster secret needs a member with --cluster-secret";
            return cause is not null && !hasCertificate
                && await AskPlainAsync(place, limit.Token).ConfigureAwait(false) is not null
                ? $"the server speaks plain HTTP: {remedy}" : cause;
        }
        catch (SocketException error)
        {
            return error.SocketErrorCode switch
            {
                SocketError.AddressNotAvailable when target.IsUnix => "no such file or directory",
                SocketError.ConnectionRefused => "connection refused",
                SocketError.HostNotFound or SocketError.NoData or SocketError.TryAgain =>
                    $"the name {target.Host} was not found",
                _ => error.Message,
            };
        }
        catch (OperationCanceledException)
        {
            return $"the port accepts connections, but nothing responds within {s_limit.TotalSeconds} s: a load balancer may not "
                + "reach the member, or it may hang, or wait for a quorum after its start, in which case its log names the "
                + "missing voters";
        }
        catch (IOException error)
        {
            return error.Message;
        }
    }

    /// <exception cref="IOException">The time ran out before the connection was accepted.</exception>
    private static async Task<Stream> DialAsync(EndPoint place, CancellationToken limit)
    {
        try
        {
            return await Dialer.Default.OpenAsync(place, limit).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            throw new IOException($"no connection within {s_limit.TotalSeconds} s");
        }
    }

    /// <summary>
    /// Greets the server without TLS, and returns its answer up to the type of the first frame. Returns null if the server
    /// requires TLS: it then answers with an alert or closes the connection.
    /// </summary>
    /// <remarks>A waiting member closes the connection too, but answers if it gets a request. The result is empty then.</remarks>
    private static async Task<byte[]?> AskPlainAsync(EndPoint place, CancellationToken limit)
    {
        if (await ExchangeAsync(place, s_greeting, limit).ConfigureAwait(false) is { } answer)
        {
            return answer;
        }

        return await ExchangeAsync(place, s_request, limit).ConfigureAwait(false) is null ? null : [];
    }

    private static async Task<byte[]?> ExchangeAsync(EndPoint place, byte[] sent, CancellationToken limit)
    {
        using Stream stream = await DialAsync(place, limit).ConfigureAwait(false);
        var answer = new byte[4];
        try
        {
            await stream.WriteAsync(sent, limit).ConfigureAwait(false);
            await stream.ReadExactlyAsync(answer, limit).ConfigureAwait(false);
            return answer[0] == AlertRecord ? null : answer;
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <returns>The reason why the TLS connection fails, or null; and whether the server has presented a certificate.</returns>
    private async Task<(string? Cause, bool HasCertificate)> TryTlsAsync(EndPoint place, string host, FileTlsOptions? tls,
        SslApplicationProtocol protocol, CancellationToken limit)
    {
        string? refused = null;
        bool hasCertificate = false;
        SslClientAuthenticationOptions options = (tls?.Client ?? TlsClient.Default).CreateOptions(host, error => refused = error);
        options.ApplicationProtocols = [protocol];
        RemoteCertificateValidationCallback accepts = options.RemoteCertificateValidationCallback!;
        options.RemoteCertificateValidationCallback = (sender, certificate, chain, errors) =>
        {
            hasCertificate = true;
            bool isAccepted = accepts(sender, certificate, chain, errors);
            refused = isAccepted ? null : Describe(certificate as X509Certificate2, host, refused ?? "", tls);
            return isAccepted;
        };
        using var secure = new SslStream(await DialAsync(place, limit).ConfigureAwait(false));
        string text = "it ended the connection after the handshake";
        try
        {
            await TlsClient.HandshakeAsync(secure, options, limit).ConfigureAwait(false);

            // In TLS 1.3, the client's handshake ends before the server has checked the client's certificate. A refusal therefore
            // shows only in the server's next message, which this write and read wait for.
            await secure.WriteAsync(s_greeting, limit).ConfigureAwait(false);
            if (await secure.ReadAsync(new byte[1], limit).ConfigureAwait(false) > 0)
            {
                return (secure.NegotiatedApplicationProtocol == SslApplicationProtocol.Http2 ? null : NoGrpc, hasCertificate);
            }
        }
        catch (Exception error) when (error is AuthenticationException or IOException)
        {
            text = TlsAlert.Of(error) ?? error.GetBaseException().Message;
            refused ??= TlsAlert.CodeOf(error) == TlsAlert.NoApplicationProtocol ? NoGrpc : null;
            refused ??= !hasCertificate && error is IOException && TlsAlert.Of(error) is null ? NoHandshake : null;
        }

        if (options.ClientCertificateContext?.TargetCertificate is { } own && own.NotAfter < DateTime.Now)
        {
            refused ??= $"the client certificate ({own.Subject}) {CertificateExpiry.Of(own).Describe(DateTimeOffset.UtcNow)}";
        }

        string guess = options.ClientCertificateContext is not null
            ? $"the certificate of --{names.Cert.Name} or --{names.Profile.Name}"
            : $"want of a certificate (--{names.Cert.Name}, --{names.Key.Name})";
        return (refused ?? $"the server refused the TLS connection, perhaps for {guess}: {text}", hasCertificate);
    }

    private string Describe(X509Certificate2? certificate, string host, string error, FileTlsOptions? tls)
    {
        if (certificate is null)
        {
            return "the server has no certificate";
        }

        DateTime now = DateTime.Now;
        if (certificate.NotAfter < now)
        {
            return $"the server's certificate expired at {certificate.NotAfter.ToUniversalTime():yyyy-MM-ddTHH:mm:ssZ}";
        }

        if (certificate.NotBefore > now)
        {
            return $"the server's certificate is not valid before {certificate.NotBefore.ToUniversalTime():yyyy-MM-ddTHH:mm:ssZ}";
        }

        if (CertificateTrust.IsUnknownAuthority(error) && Identity.IsOfHolder(certificate))
        {
            Flag<string> other = names == ConnectionFlags.Own ? ConnectionFlags.SecretFile : names.CaCert;
            string owner = tls?.Client.Own is null or CertificateKeyFiles ? "" : ", which belongs to another cluster secret";
            return $"the server's certificate is signed by an unknown authority ({certificate.Issuer}){owner}; "
                + $"give a current --{names.Profile.Name} or --{other.Name} of this cluster";
        }

        if (!CertificateNames.Of(certificate).Match(host))
        {
            string remedy = Identity.IsOfHolder(certificate) ? "; add that name to --cluster-secret-hosts on all members" : "";
            return $"the server's certificate is not for {host}{remedy}";
        }

        return CertificateTrust.IsUnknownAuthority(error)
            ? $"the server's certificate is signed by an unknown authority ({certificate.Issuer}); "
                + $"give its certificate with --{names.CaCert.Name}"
            : $"the server's certificate is refused: {error}";
    }
}
