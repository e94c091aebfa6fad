using System.Formats.Asn1;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// A certificate and its private key in PEM files. Both files are read at every use, so that a renewed pair takes effect with the
/// next connection (spec 06 §10.1). Comparing modification times would not be enough: Kubernetes, for example, replaces the whole
/// directory through a link. The content is parsed only if it has changed. While the files are invalid, as between writing the
/// one and the other, the last good pair stays in use.
/// </summary>
/// <param name="announce">
/// For a server, returns the CAs that it lists in the handshake as acceptable for client certificates.
/// </param>
internal sealed class CertificateKeyFiles(string certFile, string keyFile, Func<SslCertificateTrust?>? announce = null)
    : ICertificateSource
{
    private readonly Lock _lock = new();
    private byte[] _certBytes = [];
    private byte[] _keyBytes = [];
    private SslCertificateTrust? _announced;
    private SslStreamCertificateContext? _context;

    public IOException? Error { get; private set; }

    public SslStreamCertificateContext Read()
    {
        if (certFile.Length == 0 || keyFile.Length == 0)
        {
            throw new IOException($"KeyFile and CertFile must both be present[key: {keyFile}, cert: {certFile}]");
        }

        lock (_lock)
        {
            try
            {
                Reload();
                Error = null;
            }
            catch (IOException error) when (_context is not null)
            {
                Error = error;
            }

            return _context!;
        }
    }

    private void Reload()
    {
        byte[] certBytes = PemFile.Read(certFile), keyBytes = PemFile.Read(keyFile);
        SslCertificateTrust? announced = announce?.Invoke();
        bool isSameCert = certBytes.AsSpan().SequenceEqual(_certBytes);
        if (_context is not null && !isSameCert)
        {
            PemFile.CheckComplete(certFile, certBytes);
        }

        if (_context is null || !isSameCert || !keyBytes.AsSpan().SequenceEqual(_keyBytes) || announced != _announced)
        {
            _context = Parse(certBytes, keyBytes, announced);
            (_certBytes, _keyBytes, _announced) = (certBytes, keyBytes, announced);
        }
    }

    private SslStreamCertificateContext Parse(byte[] certBytes, byte[] keyBytes, SslCertificateTrust? announced)
    {
        X509Certificate2Collection chain = PemFile.Certificates(certFile, certBytes);
        string key = PemFile.Key(keyFile, keyBytes);
        string files = $"(cert: {certFile}, key: {keyFile})";
        try
        {
            SslStreamCertificateContext context = CertificateContexts.Create(chain, key, announced);
            if (WeakCertificateCheck.GetValidationError(context) is not { } weak)
            {
                return context;
            }

            // Bundles often end with an old root or cross certificate, which OpenSSL refuses to send and few clients need. So try
            // again without such weak certificates.
            context = CertificateContexts.Create(WeakCertificateCheck.WithoutWeakExtras(chain), key, announced);
            return WeakCertificateCheck.GetValidationError(context) is null ? context : throw new PemException($"{weak} {files}");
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
