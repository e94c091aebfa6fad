using System.Formats.Asn1;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Transport.Tls;

/// <summary>
/// A certificate and its private key in PEM files. Both files are read at every use, so that a renewed pair takes effect with the
/// next connection (spec 06 §10.1). Comparing modification times would not be enough: Kubernetes, for example, replaces the whole
/// directory through a link. The content is parsed only if it has changed.
/// </summary>
internal sealed class CertificatePair(string certFile, string keyFile)
{
    private readonly Lock _lock = new();
    private byte[] _certBytes = [];
    private byte[] _keyBytes = [];
    private SslStreamCertificateContext? _context;

    public string CertFile => certFile;

    public string KeyFile => keyFile;

    /// <summary>
    /// Reads the certificate and the intermediate certificates that follow it in the file. The other side needs those to verify
    /// the certificate.
    /// </summary>
    /// <exception cref="IOException">A file is unreadable.</exception>
    /// <exception cref="PemException">A file has the wrong content, or the key does not belong to the certificate.</exception>
    public SslStreamCertificateContext Read()
    {
        if (certFile.Length == 0 || keyFile.Length == 0)
        {
            throw new IOException($"KeyFile and CertFile must both be present[key: {keyFile}, cert: {certFile}]");
        }

        byte[] certBytes = PemFile.Read(certFile), keyBytes = PemFile.Read(keyFile);
        lock (_lock)
        {
            if (_context is null || !certBytes.AsSpan().SequenceEqual(_certBytes) || !keyBytes.AsSpan().SequenceEqual(_keyBytes))
            {
                _context = Parse(certBytes, keyBytes);
                (_certBytes, _keyBytes) = (certBytes, keyBytes);
            }

            return _context;
        }
    }

    private SslStreamCertificateContext Parse(byte[] certBytes, byte[] keyBytes)
    {
        HomeDirectory.Ensure();
        X509Certificate2Collection chain = PemFile.Certificates(certFile, certBytes);
        string key = PemFile.Key(keyFile, keyBytes);
        string files = $"(cert: {certFile}, key: {keyFile})";
        try
        {
            if (chain[0].PublicKey.Oid.Value == Ed25519Certificate.KeyAlgorithm)
            {
                return Ed25519Certificate.CreateContext(chain, key)
                    ?? throw new PemException($"tls: private key does not match public key {files}");
            }

            X509Certificate2 certificate = X509Certificate2.CreateFromPem(chain[0].ExportCertificatePem(), key);
            var context = SslStreamCertificateContext.Create(ForThisSystem(certificate), chain, offline: true);
            return WeakKeys.GetValidationError(context) is { } weak ? throw new PemException($"{weak} {files}") : context;
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException or AsnContentException)
        {
            // .NET reports a malformed key and a key of another certificate with the same exception.
            throw new PemException($"tls: private key does not match public key or cannot be used {files}: {error.Message}",
                error);
        }
    }

    /// <summary>On Windows, TLS works only with keys that were imported into a key store.</summary>
    private static X509Certificate2 ForThisSystem(X509Certificate2 certificate)
    {
        if (!OperatingSystem.IsWindows())
        {
            return certificate;
        }

        using (certificate)
        {
#if NET9_0_OR_GREATER
            return X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), password: null);
#else
            return new X509Certificate2(certificate.Export(X509ContentType.Pkcs12));
#endif
        }
    }
}
