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
/// <param name="clientTrust">For a server, the CAs that it names to its clients; null for none.</param>
internal sealed class CertificatePair(string certFile, string keyFile, CertificateTrust? clientTrust = null)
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
        X509Certificate2Collection chain = PemFile.Certificates(certFile, certBytes);
        string key = PemFile.Key(keyFile, keyBytes);
        string files = $"(cert: {certFile}, key: {keyFile})";
        try
        {
            SslCertificateTrust? announced = clientTrust?.CreateAnnouncement();
            SslStreamCertificateContext context = CertificateContexts.Create(chain, key, announced);
            if (WeakKeys.GetValidationError(context) is not { } weak)
            {
                return context;
            }

            // Bundles often end with an old root or cross certificate, which OpenSSL refuses to send and few clients need.
            context = CertificateContexts.Create(WeakKeys.WithoutWeakExtras(chain), key, announced);
            return WeakKeys.GetValidationError(context) is null ? context : throw new PemException($"{weak} {files}");
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException or AsnContentException
            or NotSupportedException)
        {
            // .NET reports a malformed key and a key of another certificate with the same exception.
            throw new PemException($"tls: private key does not match public key or cannot be used {files}: {error.Message}",
                error);
        }
    }
}
