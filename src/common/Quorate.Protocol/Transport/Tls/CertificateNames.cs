using System.Formats.Asn1;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// The hosts for which a certificate is valid. Only its subject alternative names count (RFC 6125 §6.4.4). A wildcard matches
/// exactly one label, the first.
/// </summary>
internal sealed record CertificateNames(IReadOnlyList<IPAddress> Addresses, IReadOnlyList<string> Names)
{
    public const string ExtensionId = "2.5.29.17";

    /// <summary>The URIs among the alternative names. They name no host.</summary>
    public IReadOnlyList<string> Uris { get; private init; } = [];

    /// <summary>Reads the names of a certificate. Returns no hosts if it has no alternative names, or malformed ones.</summary>
    public static CertificateNames Of(X509Certificate2 certificate)
    {
        X509Extension? extension = certificate.Extensions.FirstOrDefault(each => each.Oid?.Value == ExtensionId);
        if (extension is null)
        {
            return new CertificateNames([], []);
        }

        try
        {
            List<GeneralName> names = GeneralName.ReadAll(extension.RawData);
            return new CertificateNames(
                [.. names.Where(name => name.Kind == GeneralName.Address).Select(name => Unmapped(new IPAddress(name.Value)))],
                [.. names.Where(name => name.Kind == GeneralName.Dns).Select(name => name.Text)])
            {
                Uris = [.. names.Where(name => name.Kind == GeneralName.Uri).Select(name => name.Text)],
            };
        }
        catch (Exception error) when (error is AsnContentException or CryptographicException)
        {
            return new CertificateNames([], []);
        }
    }

    /// <summary>Converts ::ffff:10.0.0.1 to 10.0.0.1, which is the same address for Go.</summary>
    public static IPAddress Unmapped(IPAddress address) => address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;

    /// <param name="host">A host name or an IP address, which may be in brackets.</param>
    public bool Match(string host) => IPAddress.TryParse(host, out IPAddress? address)
        ? Addresses.Contains(Unmapped(address))
        : Names.Any(name => Match(name, host));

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

    /// <summary>Whether a name in a certificate covers a host. A final dot is ignored in the host only.</summary>
    public static bool Match(string pattern, string host)
    {
        if (host is "" or ".")
        {
            return false;
        }

        if (pattern is not ['*', '.', ..])
        {
            return host.Equals(pattern, StringComparison.OrdinalIgnoreCase)
                || host.Equals(pattern + '.', StringComparison.OrdinalIgnoreCase);
        }

        host = host.TrimEnd('.');
        int dot = host.IndexOf('.', StringComparison.Ordinal);
        return dot > 0 && host.AsSpan(dot).Equals(pattern.AsSpan(1), StringComparison.OrdinalIgnoreCase);
    }
}
