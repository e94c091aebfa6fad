using System.Formats.Asn1;
using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Quorate.Auth.Errors;

namespace Quorate.Auth.Tokens;

/// <summary>Signs and verifies tokens with the keys from a member's files.</summary>
/// <param name="Sign">A function that returns the signature of data. It is null if there is only a public key.</param>
/// <param name="Verify">Whether the second argument is a valid signature of the first.</param>
internal sealed record JwtKeys(Func<byte[], byte[]>? Sign, Func<byte[], byte[], bool> Verify)
{
    /// <summary>
    /// Loads the keys for a signing method (RFC 7518 §3.1, RFC 8037). Throws an <see cref="AuthException"/> if they do not fit
    /// it.
    /// </summary>
    /// <param name="publicKey">The content of the public key's file; null for none.</param>
    /// <param name="privateKey">The content of the private key's file; null for none. For HMAC it is the secret itself.</param>
    public static JwtKeys Load(string method, byte[]? publicKey, byte[]? privateKey)
    {
        if (method != "EdDSA" && method is not (['H' or 'R' or 'P' or 'E', 'S', .. "256" or "384" or "512"]))
        {
            throw new AuthException("auth: invalid auth options");
        }

        if (publicKey is null && privateKey is null)
        {
            throw new AuthException("auth: missing key data");
        }

        if (method[0] != 'H' && (privateKey.AsSpan().IndexOf("BEGIN ENCRYPTED "u8) >= 0
            || privateKey.AsSpan().IndexOf("Proc-Type: 4,ENCRYPTED"u8) >= 0))
        {
            throw new AuthException($"auth: invalid key for {method}: priv-key is encrypted; "
                + "\"openssl pkey -in FILE -out NEW\" writes it without its passphrase");
        }

        try
        {
            return method == "EdDSA" ? Ed25519Keys.Load(publicKey, privateKey) : Read(method, publicKey, privateKey);
        }
        catch (Exception error) when (error is ArgumentException or FormatException or CryptographicException
            or AsnContentException)
        {
            string reason = error is FormatException
                ? error.Message
                : "priv-key and pub-key must each have one PEM key of the kind that this sign-method uses";
            throw new AuthException($"auth: invalid key for {method}: {reason}");
        }
    }

    private static JwtKeys Read(string method, byte[]? publicKey, byte[]? privateKey)
    {
        var hash = new HashAlgorithmName("SHA" + method[2..]);
        switch (method[0])
        {
            case 'H':
                byte[] secret = CheckSecret(privateKey);
                Func<byte[], byte[]> mac = data => CryptographicOperations.HmacData(hash, secret, data);
                return new(mac, (data, signature) => CryptographicOperations.FixedTimeEquals(mac(data), signature));
            case 'R' or 'P':
                RSASignaturePadding padding = method[0] == 'R' ? RSASignaturePadding.Pkcs1 : RSASignaturePadding.Pss;
                RSA rsa = Load(RSA.Create, certificate => certificate.GetRSAPublicKey(), publicKey, privateKey,
                    key => key.ExportRSAPublicKey());
                return new(privateKey is null ? null : data => rsa.SignData(data, hash, padding),
                    (data, signature) => rsa.VerifyData(data, signature, hash, padding));
            default:
                ECDsa ec = Load(ECDsa.Create, certificate => certificate.GetECDsaPublicKey(), publicKey, privateKey,
                    key => key.ExportSubjectPublicKeyInfo());
                if (ec.KeySize != (method[2..] == "512" ? 521 : int.Parse(method.AsSpan(2), CultureInfo.InvariantCulture)))
                {
                    // The key's curve does not fit the signing method. Like etcd, the member starts anyway, but no client can log
                    // in there (spec 03 §6.5).
                    return new(_ => throw new AuthException("key is invalid"), (_, _) => false);
                }

                return new(privateKey is null ? null : data => ec.SignData(data, hash), (data, signature) =>
                    ec.VerifyData(data, signature, hash));
        }
    }

    /// <summary>Refuses a secret that everybody knows, because it would let everybody sign a token for root.</summary>
    private static byte[] CheckSecret(ReadOnlySpan<byte> secret)
    {
        // An empty line from Windows also has a byte order mark.
        if (!secret.ContainsAnyExcept([.. "\0\t\n\r \uFEFF"u8, (byte)0xfe, (byte)0xff]))
        {
            throw new AuthException("auth: missing key data");
        }

        bool isPublic = secret.IndexOf("-----BEGIN CERTIFICATE"u8) >= 0 || secret.IndexOf("PUBLIC KEY-----"u8) >= 0;
        return !isPublic || secret.IndexOf("PRIVATE KEY-----"u8) >= 0 ? secret.ToArray()
            : throw new FormatException("priv-key has a certificate or a public key instead of a secret");
    }

    private static T Load<T>(Func<T> create, Func<X509Certificate2, T?> keyOf, byte[]? publicKey, byte[]? privateKey,
        Func<T, byte[]> exportPublic)
        where T : AsymmetricAlgorithm
    {
        T? known = publicKey is null ? null : ReadPublic(create, keyOf, publicKey);
        if (privateKey is null)
        {
            return known!;
        }

        T key = create();
        string text = Encoding.ASCII.GetString(privateKey);
        try
        {
            key.ImportFromPem(text);
        }
        catch (CryptographicException) when (PemEncoding.TryFind(text, out PemFields fields))
        {
            // Some tools write a PKCS #8 key under a PEM label for EC or RSA keys, so try that format whatever the label says.
            key.ImportPkcs8PrivateKey(Convert.FromBase64String(text[fields.Base64Data]), out _);
        }

        using (known)
        {
            return known is null || exportPublic(key).AsSpan().SequenceEqual(exportPublic(known))
                ? key
                : throw new AuthException("auth: public and private keys don't match");
        }
    }

    /// <summary>Reads a public key from a PEM file, which holds either the key itself or a certificate with the key.</summary>
    private static T ReadPublic<T>(Func<T> create, Func<X509Certificate2, T?> keyOf, byte[] file)
        where T : AsymmetricAlgorithm
    {
        string text = Encoding.ASCII.GetString(file);
        if (PemEncoding.TryFind(text, out PemFields fields) && text.AsSpan()[fields.Label] is "CERTIFICATE")
        {
            using X509Certificate2 certificate =
                X509CertificateLoader.LoadCertificate(Convert.FromBase64String(text[fields.Base64Data]));
            return keyOf(certificate) ?? throw new FormatException("the certificate has a key of another kind");
        }

        T key = create();
        key.ImportFromPem(text);
        return key;
    }
}
