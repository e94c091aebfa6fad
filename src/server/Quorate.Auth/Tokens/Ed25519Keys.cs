using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Text;
using Org.BouncyCastle.Math.EC.Rfc8032;
using Quorate.Auth.Errors;

namespace Quorate.Auth.Tokens;

/// <summary>Loads Ed25519 keys (RFC 8032) from PEM files (RFC 8410). .NET does not support signatures with this curve.</summary>
internal static class Ed25519Keys
{
    private const string Algorithm = "1.3.101.112";
    private const int KeySize = 32;

    /// <summary>
    /// Loads the keys from the contents of their PEM files, one of which may be null. A missing public key is derived from the
    /// private one. Without a private key, the result can verify but not sign.
    /// </summary>
    public static JwtKeys Load(byte[]? publicKey, byte[]? privateKey)
    {
        byte[]? own = publicKey is null ? null : Read(publicKey, "PUBLIC KEY", PublicKey);
        byte[]? secret = privateKey is null ? null : Read(privateKey, "PRIVATE KEY", PrivateKey);
        if (secret is not null)
        {
            byte[] derived = new byte[KeySize];
            Ed25519.GeneratePublicKey(secret, 0, derived, 0);
            own ??= derived;
            if (!own.AsSpan().SequenceEqual(derived))
            {
                throw new AuthException("auth: public and private keys don't match");
            }
        }

        return new JwtKeys(secret is null ? null : data => Sign(secret, data), (data, signature) =>
            signature.Length == Ed25519.SignatureSize && Ed25519.Verify(signature, 0, own!, 0, data, 0, data.Length));
    }

    private static byte[] Sign(byte[] secret, byte[] data)
    {
        byte[] signature = new byte[Ed25519.SignatureSize];
        Ed25519.Sign(secret, 0, data, 0, data.Length, signature, 0);
        return signature;
    }

    private static byte[] Read(byte[] file, string label, Func<AsnReader, byte[]> keyOf)
    {
        string text = Encoding.ASCII.GetString(file);
        PemFields fields = PemEncoding.Find(text);
        var info = new AsnReader(Convert.FromBase64String(text[fields.Base64Data]), AsnEncodingRules.DER);
        return text[fields.Label] == label && keyOf(info.ReadSequence()) is { Length: KeySize } key
            ? key
            : throw new FormatException($"no {label} of Ed25519");
    }

    private static byte[] PublicKey(AsnReader info)
    {
        CheckAlgorithm(info);
        return info.ReadBitString(out _);
    }

    private static byte[] PrivateKey(AsnReader info)
    {
        info.ReadInteger();
        CheckAlgorithm(info);
        return new AsnReader(info.ReadOctetString(), AsnEncodingRules.DER).ReadOctetString();
    }

    private static void CheckAlgorithm(AsnReader info)
    {
        if (info.ReadSequence().ReadObjectIdentifier() != Algorithm)
        {
            throw new FormatException("of another algorithm");
        }
    }
}
