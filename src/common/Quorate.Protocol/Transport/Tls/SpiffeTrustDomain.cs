using System.Security.Cryptography.X509Certificates;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>Keeps a root that carries a SPIFFE ID to the IDs of its trust domain. Federated sites trust several roots.</summary>
internal static class SpiffeTrustDomain
{
    private const string Scheme = "spiffe://";

    /// <summary>Returns why a trusted CA cannot certify a name; null if it can.</summary>
    public static string? GetError(X509Certificate2 root, CertifiedName name)
    {
        string[] domains = [.. CertificateNames.Of(root).Uris.Select(DomainOf).OfType<string>()];
        bool isWithin = name.IsUri && domains.Contains(DomainOf(name.Text), StringComparer.OrdinalIgnoreCase);
        return domains.Length == 0 || isWithin ? null : $"a CA of {Scheme}{domains[0]} certifies only the SPIFFE IDs of that "
            + "trust domain";
    }

    private static string? DomainOf(string uri) =>
        uri.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) ? uri[Scheme.Length..].Split('/')[0] : null;
}
