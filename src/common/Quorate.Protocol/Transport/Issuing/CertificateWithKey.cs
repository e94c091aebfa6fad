using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Issuing;

/// <summary>A certificate, any cross certificate that goes with it, and its private key.</summary>
/// <remarks>This is not a C# record, because the generated ToString of a record would print the private key.</remarks>
internal sealed class CertificateWithKey(X509Certificate2Collection chain, string key)
{
    public X509Certificate2 Certificate => chain[0];

    public X509Certificate2Collection Chain => chain;

    /// <summary>The private key as PEM text.</summary>
    public string Key => key;

    public static string ToPem(IEnumerable<X509Certificate2> certificates) =>
        string.Concat(certificates.Select(each => each.ExportCertificatePem() + "\n"));
}
