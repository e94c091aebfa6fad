using System.Net.Security;
using System.Text;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>A test certificate, and whether it is valid as a server certificate and as a client certificate.</summary>
/// <param name="AsServer">Whether clients accept it as a server certificate.</param>
/// <param name="AsClient">Whether servers accept it as a client certificate.</param>
/// <param name="Sent">The certificate, and those that are sent with it.</param>
public sealed record CertificateKind(string Name, bool AsServer, bool AsClient, IReadOnlyList<Issuer> Sent)
{
    /// <summary>
    /// AllowNoEncryption. It sets OpenSSL's security level to 0, so that the tests can present certificates with SHA-1.
    /// </summary>
    public const EncryptionPolicy AnyStrength = (EncryptionPolicy)1;

    /// <summary>Whether the peer port accepts it, which also checks the caller's address.</summary>
    public bool AsPeer { get; init; } = AsClient;

    /// <summary>The certificate chain in PEM format.</summary>
    public string Chain => string.Join('\n', Sent.Select(each => each.Pem));

    /// <summary>The private key in PEM format.</summary>
    public string Key => Sent[0].KeyPem;

    public SslStreamCertificateContext Context =>
        field ??= CertificateContexts.Create(PemFile.Certificates(Name, Encoding.ASCII.GetBytes(Chain)), Key, announced: null);

    public override string ToString() => Name;
}
