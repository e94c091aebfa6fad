using System.Net.Security;
using System.Security.Authentication;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Client.Connections;

/// <summary>
/// TLS options whose certificates come from files. This client reads the files again for each connection. Other libraries can use
/// the options too. They pick up a renewed client certificate as well, unless its file also has intermediate certificates or the
/// certificate object does not hold its private key; then they keep the one that was read first.
/// </summary>
internal sealed class FileTlsOptions : SslClientAuthenticationOptions
{
    private FileTlsOptions(TlsClient client)
    {
        Client = client;
        SslClientAuthenticationOptions options = client.CreateOptions();
        TargetHost = client.ServerName.Length > 0 ? client.ServerName : null;
        EnabledSslProtocols = options.EnabledSslProtocols;
        AllowTlsResume = options.AllowTlsResume;
        CertificateChainPolicy = options.CertificateChainPolicy;
        RemoteCertificateValidationCallback = options.RemoteCertificateValidationCallback;
        if (options.ClientCertificateContext is { } context
            && (context.IntermediateCertificates.Count > 0 || !context.TargetCertificate.HasPrivateKey))
        {
            ClientCertificateContext = context;
        }
        else if (client.Own is { } own)
        {
            LocalCertificateSelectionCallback = (_, _, _, _, _) => own.Read().TargetCertificate;
        }
    }

    public TlsClient Client { get; }

    /// <summary>
    /// Parses an endpoint for a client with these options. If the client has a profile or the cluster secret, it uses TLS even
    /// for an http URL. The reason is that while a cluster is being converted to use a secret, its members still advertise http
    /// URLs, but accept both TLS and plain text on those ports.
    /// </summary>
    public static ClientEndpoint ParseEndpoint(string endpoint, SslClientAuthenticationOptions? tls) => ClientEndpoint.Parse(
        tls is FileTlsOptions { Client.Own: ClientProfile or RenewingCertificate }
            ? endpoint.Replace("http://", "https://", StringComparison.OrdinalIgnoreCase) : endpoint);

    /// <summary>Creates the options for a client with a profile.</summary>
    public static FileTlsOptions Of(ClientProfile profile) =>
        new(new TlsClient(profile.Trust, profile) { AlternativeName = Identity.AnyMember });

    /// <summary>
    /// Creates the options for a program that has the cluster secret, and authenticates with a certificate derived from it.
    /// </summary>
    public static FileTlsOptions Of(RenewingCertificate own, SslProtocols versions = SslProtocols.Tls12 | SslProtocols.Tls13) =>
        new(new TlsClient(own.Trust, own) { AlternativeName = Identity.AnyMember, Protocols = versions });

    /// <summary>Creates the options. It reads all files once to report errors immediately.</summary>
    /// <param name="alternativeName">A second name that the certificates of members may contain; null for none.</param>
    /// <exception cref="IOException">A file cannot be read, or its content is invalid.</exception>
    public static FileTlsOptions Read(string? authorityFile, string? certificateFile, string? keyFile, string? serverName,
        bool skipsVerification, string? alternativeName = null, SslProtocols versions = SslProtocols.Tls12 | SslProtocols.Tls13)
    {
        CertificateKeyFiles? own = certificateFile is null ? null
            : new CertificateKeyFiles(certificateFile, keyFile ?? certificateFile);
        CertificateTrust trust = CertificateTrust.FromFile(authorityFile);
        return new FileTlsOptions(new TlsClient(skipsVerification ? null : trust, own)
        {
            ServerName = serverName ?? "",
            AlternativeName = alternativeName ?? "",
            Protocols = versions,
        });
    }
}
