using System.Collections.ObjectModel;
using System.Net.Security;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>Prepares a certificate and its key for <see cref="SslStream"/>.</summary>
internal static class CertificateContexts
{
    /// <param name="chain">The certificate, followed by those to send with it.</param>
    /// <param name="key">The private key as PEM text.</param>
    /// <param name="announced">
    /// The CAs that a server lists in the handshake as acceptable for client certificates; null for none.
    /// </param>
    /// <exception cref="CryptographicException">The key is malformed, or belongs to another certificate.</exception>
    public static SslStreamCertificateContext Create(X509Certificate2Collection chain, string key, SslCertificateTrust? announced)
    {
        MissingHomeWorkaround.Ensure();
        if (chain[0].PublicKey.Oid.Value == Ed25519Certificate.KeyAlgorithm)
        {
            return SendAsGiven(Ed25519Certificate.CreateContext(chain[0], key, announced), chain);
        }

        X509Certificate2 certificate = ForThisSystem(X509Certificate2.CreateFromPem(chain[0].ExportCertificatePem(), key));
        return SendAsGiven(SslStreamCertificateContext.Create(certificate, chain, offline: true, announced), chain);
    }

    /// <summary>
    /// Makes the context send exactly the given intermediate certificates. .NET would send only the one path that it finds on
    /// this host, and leave out the cross certificates that other hosts need. It has no public way to set the list, so this
    /// writes a private field. Windows ignores the list, and builds its own from its stores.
    /// </summary>
    private static SslStreamCertificateContext SendAsGiven(SslStreamCertificateContext context, X509Certificate2Collection chain)
    {
        try
        {
            IntermediatesOf(context) = chain.Skip(1).ToArray().AsReadOnly();
        }
        catch (MissingFieldException)
        {
            // A later version of .NET may rename the field. The path that .NET builds itself is then used, which is right except
            // for cross-signed chains.
        }

        return context;
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "<IntermediateCertificates>k__BackingField")]
    private static extern ref ReadOnlyCollection<X509Certificate2> IntermediatesOf(SslStreamCertificateContext context);

    /// <summary>
    /// On Windows, replaces the certificate by a copy that is loaded from PKCS #12, because TLS there works only with keys that
    /// were imported into a key store. On other systems, returns it as it is.
    /// </summary>
    private static X509Certificate2 ForThisSystem(X509Certificate2 certificate)
    {
        if (!OperatingSystem.IsWindows())
        {
            return certificate;
        }

        using (certificate)
        {
            return X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), password: null);
        }
    }
}
