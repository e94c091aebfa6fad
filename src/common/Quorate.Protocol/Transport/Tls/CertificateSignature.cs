using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>Has the system's cryptography verify the signature of a certificate, if Go accepts its algorithm.</summary>
internal static class CertificateSignature
{
    private const int MinRsaBits = 1024;
    private const string Unsupported = "cannot verify signature: algorithm unimplemented";
    private const string Mismatch = "signature verification failure";

    /// <summary>Returns the name of the signature algorithm if it uses MD5 or SHA-1 and can be forged; otherwise null.</summary>
    public static string? GetInsecureAlgorithm(X509Certificate2 certificate) => certificate.SignatureAlgorithm.Value switch
    {
        "1.2.840.113549.1.1.4" => "MD5-RSA",
        "1.2.840.113549.1.1.5" => "SHA1-RSA",
        "1.2.840.10045.4.1" => "ECDSA-SHA1",
        "1.2.840.10040.4.3" => "DSA-SHA1",
        _ => null,
    };

    /// <summary>Returns null if the issuer's key has signed the certificate; otherwise the reason.</summary>
    /// <param name="usesOpenSsl">
    /// Whether to call OpenSSL directly. OpenSSL supports Ed25519, and needs no import of the key into .NET, which costs more
    /// than verifying.
    /// </param>
    public static string? GetError(X509Certificate2 certificate, ParsedCertificate signer, bool usesOpenSsl)
    {
        X509Certificate2 issuer = signer.Certificate;
        try
        {
            AsnReader parts = new AsnReader(certificate.RawDataMemory, AsnEncodingRules.DER).ReadSequence();
            ReadOnlyMemory<byte> signed = parts.ReadEncodedValue(), identifier = parts.PeekEncodedValue();
            AsnReader algorithm = parts.ReadSequence();
            byte[] signature = parts.ReadBitString(out int unusedBits);
            if (unusedBits != 0 || !SignedAlgorithm(signed).SequenceEqual(identifier.Span))
            {
                return Mismatch;
            }

            return algorithm.ReadObjectIdentifier() switch
            {
                "1.2.840.113549.1.1.10" => PssHash(algorithm) is { } hash ? Rsa(hash, RSASignaturePadding.Pss) : Unsupported,
                "1.2.840.113549.1.1.11" => Rsa(HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1),
                "1.2.840.113549.1.1.12" => Rsa(HashAlgorithmName.SHA384, RSASignaturePadding.Pkcs1),
                "1.2.840.113549.1.1.13" => Rsa(HashAlgorithmName.SHA512, RSASignaturePadding.Pkcs1),
                "1.2.840.10045.4.3.2" => Ecdsa(HashAlgorithmName.SHA256),
                "1.2.840.10045.4.3.3" => Ecdsa(HashAlgorithmName.SHA384),
                "1.2.840.10045.4.3.4" => Ecdsa(HashAlgorithmName.SHA512),
                Ed25519Certificate.KeyAlgorithm when usesOpenSsl => VerifyWithOpenSsl(certificate, issuer),
                _ when GetInsecureAlgorithm(certificate) is { } name => $"cannot verify signature: insecure algorithm {name}",
                _ => Unsupported,
            };

            string? Rsa(HashAlgorithmName hash, RSASignaturePadding padding)
            {
                if (signer.RsaBits < MinRsaBits)
                {
                    return $"cannot verify signature: the issuer has no RSA key of at least {MinRsaBits} bits";
                }

                if (usesOpenSsl)
                {
                    return VerifyWithOpenSsl(certificate, issuer);
                }

                using RSA? key = issuer.GetRSAPublicKey();
                return key?.VerifyData(signed.Span, signature, hash, padding) == true ? null : Mismatch;
            }

            string? Ecdsa(HashAlgorithmName hash)
            {
                if (usesOpenSsl)
                {
                    return VerifyWithOpenSsl(certificate, issuer);
                }

                using ECDsa? key = issuer.GetECDsaPublicKey();
                return key?.VerifyData(signed.Span, signature, hash, DSASignatureFormat.Rfc3279DerSequence) == true
                    ? null : Mismatch;
            }
        }
        catch (Exception error) when (error is AsnContentException or CryptographicException or NotSupportedException)
        {
            return $"cannot verify signature: {error.Message}";
        }
    }

    /// <summary>
    /// Returns the signature algorithm that is named inside the signed part of a certificate, after the optional version and the
    /// serial number.
    /// </summary>
    private static ReadOnlySpan<byte> SignedAlgorithm(ReadOnlyMemory<byte> signed)
    {
        AsnReader fields = new AsnReader(signed, AsnEncodingRules.DER).ReadSequence();
        while (fields.PeekTag() != Asn1Tag.Sequence)
        {
            fields.ReadEncodedValue();
        }

        return fields.ReadEncodedValue().Span;
    }

    /// <summary>
    /// Returns the hash of an RSA-PSS signature; null if its parameters are unsupported. Go and .NET both require that the mask
    /// uses the same hash, and that the salt is as long as the hash (RFC 4055 §3.1).
    /// </summary>
    private static HashAlgorithmName? PssHash(AsnReader algorithm)
    {
        const string Mgf1 = "1.2.840.113549.1.1.8";
        AsnReader parameters = algorithm.ReadSequence();
        AsnReader Field(int number) => parameters.ReadSequence(new Asn1Tag(TagClass.ContextSpecific, number));

        string hash = Field(0).ReadSequence().ReadObjectIdentifier();
        AsnReader mask = Field(1).ReadSequence();
        if (mask.ReadObjectIdentifier() != Mgf1 || mask.ReadSequence().ReadObjectIdentifier() != hash
            || !Field(2).TryReadInt32(out int saltBytes))
        {
            return null;
        }

        return (hash, saltBytes) switch
        {
            ("2.16.840.1.101.3.4.2.1", 32) => HashAlgorithmName.SHA256,
            ("2.16.840.1.101.3.4.2.2", 48) => HashAlgorithmName.SHA384,
            ("2.16.840.1.101.3.4.2.3", 64) => HashAlgorithmName.SHA512,
            _ => null,
        };
    }

    private static unsafe string? VerifyWithOpenSsl(X509Certificate2 certificate, X509Certificate2 issuer)
    {
        nint key = ((delegate* unmanaged<nint, nint>)OpenSsl.Function("X509_get0_pubkey"))(issuer.Handle);
        bool isValid = key != 0
            && ((delegate* unmanaged<nint, nint, int>)OpenSsl.Function("X509_verify"))(certificate.Handle, key) == 1;
        ((delegate* unmanaged<void>)OpenSsl.Function("ERR_clear_error"))();
        GC.KeepAlive(certificate);
        GC.KeepAlive(issuer);
        return isValid ? null : Mismatch;
    }
}
