using System.Net.Security;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// Lets <see cref="SslStream"/> use certificates with Ed25519 keys (RFC 8410). OpenSSL supports them, but .NET has no type for
/// their private keys. So this creates a context with a key that .NET supports, and then replaces the certificate and the key
/// inside. That depends on private names in .NET. If a version of .NET has other names, such certificates are refused with an
/// error.
/// </summary>
internal static partial class Ed25519Certificate
{
    public const string KeyAlgorithm = "1.3.101.112";

    /// <summary>OpenSSL's number for the algorithm (NID_ED25519).</summary>
    private const int AlgorithmNumber = 1087;

    private const string Native = "libSystem.Security.Cryptography.Native.OpenSsl";

    /// <param name="key">The private key as PEM text.</param>
    /// <param name="announced">
    /// The CAs that a server lists in the handshake as acceptable for client certificates; null for none.
    /// </param>
    /// <exception cref="PemException">The platform does not support such keys.</exception>
    /// <exception cref="CryptographicException">The key is malformed, or belongs to another certificate.</exception>
    public static SslStreamCertificateContext CreateContext(X509Certificate2 leaf, string key, SslCertificateTrust? announced)
    {
        if (!OperatingSystem.IsLinux())
        {
            throw new PemException("tls: Ed25519 keys can be used on Linux only");
        }

        byte[] encoded = PemFile.Block(key, "PRIVATE KEY") ?? throw new CryptographicException("the key is not in PKCS #8");
        try
        {
            return Create(leaf, encoded, announced);
        }
        catch (Exception error) when (error is MissingFieldException or MissingMethodException or EntryPointNotFoundException
            or DllNotFoundException)
        {
            throw new PemException($"tls: Ed25519 keys cannot be used with .NET {Environment.Version}", error);
        }
        finally
        {
            CryptographicOperations.ZeroMemory(encoded);
        }
    }

    [SupportedOSPlatform("linux")]
    private static SslStreamCertificateContext Create(X509Certificate2 leaf, byte[] key, SslCertificateTrust? announced)
    {
        nint decoded = DecodeKey(key, key.Length, AlgorithmNumber);
        if (decoded == 0)
        {
            throw new CryptographicException("the key is not an Ed25519 key");
        }

        var handle = new SafeEvpPKeyHandle(decoded, ownsHandle: true);
        if (!PublicKeyOf(decoded).AsSpan().SequenceEqual(leaf.PublicKey.ExportSubjectPublicKeyInfo()))
        {
            handle.Dispose();
            throw new CryptographicException("the key belongs to another certificate");
        }

        using var known = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using X509Certificate2 other = new CertificateRequest("CN=other", known, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        SslStreamCertificateContext context = SslStreamCertificateContext.Create(other, additionalCertificates: null,
            offline: true, announced);
        FieldInfo field = typeof(SslStreamCertificateContext)
            .GetField("CertificateHandle", BindingFlags.Instance | BindingFlags.NonPublic)
            ?? throw new MissingFieldException(nameof(SslStreamCertificateContext), "CertificateHandle");
        var certificate = (SafeHandle)field.GetValue(context)!;
        nint replaced = certificate.DangerousGetHandle();
        SetHandle(certificate, AddReference(leaf.Handle));
        Release(replaced);
        KeyOf(context).Dispose();
        KeyOf(context) = handle;
        TargetOf(context) = leaf;
        return context;
    }

    private static byte[] PublicKeyOf(nint key)
    {
        var encoded = new byte[PublicKeySize(key)];
        return EncodePublicKey(key, encoded) == encoded.Length ? encoded
            : throw new CryptographicException("the public key cannot be read");
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "KeyHandle")]
    private static extern ref SafeEvpPKeyHandle KeyOf(SslStreamCertificateContext context);

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "<TargetCertificate>k__BackingField")]
    private static extern ref X509Certificate2 TargetOf(SslStreamCertificateContext context);

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "SetHandle")]
    private static extern void SetHandle(SafeHandle handle, nint value);

    [LibraryImport(Native, EntryPoint = "CryptoNative_DecodePkcs8PrivateKey")]
    private static partial nint DecodeKey(byte[] encoded, int length, int algorithm);

    [LibraryImport(Native, EntryPoint = "CryptoNative_GetSubjectPublicKeyInfoSize")]
    private static partial int PublicKeySize(nint key);

    [LibraryImport(Native, EntryPoint = "CryptoNative_EncodeSubjectPublicKeyInfo")]
    private static partial int EncodePublicKey(nint key, byte[] encoded);

    [LibraryImport(Native, EntryPoint = "CryptoNative_X509UpRef")]
    private static partial nint AddReference(nint certificate);

    [LibraryImport(Native, EntryPoint = "CryptoNative_X509Destroy")]
    private static partial void Release(nint certificate);
}
