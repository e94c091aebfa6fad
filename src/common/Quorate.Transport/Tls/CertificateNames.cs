using System.Formats.Asn1;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Transport.Tls;

/// <summary>
/// The hosts for which a certificate is valid. Only its subject alternative names count (RFC 6125 §6.4.4). A wildcard matches
/// exactly one label, the first.
/// </summary>
internal sealed record CertificateNames(IReadOnlyList<IPAddress> Addresses, IReadOnlyList<string> Names)
{
    private const string SubjectAlternativeName = "2.5.29.17";

    /// <summary>Reads the names of a certificate. Returns no hosts if it has no alternative names, or malformed ones.</summary>
    public static CertificateNames Of(X509Certificate2 certificate)
    {
        X509Extension? extension = certificate.Extensions.FirstOrDefault(each => each.Oid?.Value == SubjectAlternativeName);
        if (extension is null)
        {
            return new CertificateNames([], []);
        }

        try
        {
            var names = new X509SubjectAlternativeNameExtension(extension.RawData);
            return new CertificateNames([.. names.EnumerateIPAddresses()], [.. names.EnumerateDnsNames()]);
        }
        catch (Exception error) when (error is AsnContentException or CryptographicException)
        {
            return new CertificateNames([], []);
        }
    }

    /// <param name="host">A host name or an IP address, which may be in brackets.</param>
    public bool Match(string host) => IPAddress.TryParse(host, out IPAddress? address)
        ? Addresses.Contains(address)
        : Names.Any(name => Match(name, host.TrimEnd('.')));

    /// <summary>Returns Go's error message if the certificate is not valid for a host; otherwise null.</summary>
    public string? GetMismatchError(string host)
    {
        if (Match(host))
        {
            return null;
        }

        if (IPAddress.TryParse(host, out _))
        {
            return Addresses.Count == 0 ? $"cannot validate certificate for {host} because it doesn't contain any IP SANs"
                : $"certificate is valid for {string.Join(", ", Addresses)}, not {host}";
        }

        return Names.Count == 0 ? $"certificate is not valid for any names, but wanted to match {host}"
            : $"certificate is valid for {string.Join(", ", Names)}, not {host}";
    }

    private static bool Match(string pattern, string host)
    {
        pattern = pattern.TrimEnd('.');
        if (!pattern.StartsWith("*.", StringComparison.Ordinal))
        {
            return host.Length > 0 && string.Equals(pattern, host, StringComparison.OrdinalIgnoreCase);
        }

        int dot = host.IndexOf('.', StringComparison.Ordinal);
        return dot > 0 && host.AsSpan(dot).Equals(pattern.AsSpan(1), StringComparison.OrdinalIgnoreCase);
    }
}
