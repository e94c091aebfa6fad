using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Org.BouncyCastle.Crypto.Parameters;
using Org.BouncyCastle.Crypto.Signers;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>An Ed25519 key that signs certificates (RFC 8032, RFC 8410). .NET has no built-in Ed25519 support.</summary>
public sealed class Ed25519Key : X509SignatureGenerator
{
    private static readonly byte[] s_algorithm = Convert.FromHexString("300506032b6570");
    private static readonly byte[] s_publicHeader = Convert.FromHexString("302a300506032b6570032100");
    private static readonly byte[] s_privateHeader = Convert.FromHexString("302e020100300506032b657004220420");

    private readonly Ed25519PrivateKeyParameters _key = new(RandomNumberGenerator.GetBytes(Ed25519PrivateKeyParameters.KeySize));

    public string Pem => PemEncoding.WriteString("PRIVATE KEY", [.. s_privateHeader, .. _key.GetEncoded()]);

    public override byte[] GetSignatureAlgorithmIdentifier(HashAlgorithmName hashAlgorithm) => s_algorithm;

    public override byte[] SignData(byte[] data, HashAlgorithmName hashAlgorithm)
    {
        var signer = new Ed25519Signer();
        signer.Init(forSigning: true, _key);
        signer.BlockUpdate(data, 0, data.Length);
        return signer.GenerateSignature();
    }

    protected override PublicKey BuildPublicKey() =>
        System.Security.Cryptography.X509Certificates.PublicKey.CreateFromSubjectPublicKeyInfo(
            [.. s_publicHeader, .. _key.GeneratePublicKey().GetEncoded()], out _);
}
