using System.Net;
using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Transport.Issuing;

/// <summary>What a certificate says about its owner.</summary>
/// <param name="Owner">A name for logs and reports.</param>
/// <param name="User">The name by which members authenticate a client; null for none.</param>
internal sealed record Identity(string Owner, string? User)
{
    /// <summary>
    /// A name in the certificates that members issue for themselves. With a cluster secret or a profile, Quorate accepts it in
    /// place of the host that it has dialed, so tunnels, NAT and load balancers need no configuration. A host name would prove no
    /// more, because every member can issue any certificate.
    /// </summary>
    public const string AnyMember = "member.quorate.invalid";

    /// <summary>The longest common name that RFC 5280 allows. A longer user name must be a URI.</summary>
    public const int MaxCommonNameLength = 64;

    private const string HolderOrganization = "Quorate secret holder";

    /// <summary>The names and addresses at which the owner serves. A certificate without any is valid only for clients.</summary>
    public IReadOnlyList<string> Hosts { get; init; } = [];

    /// <summary>Whether the owner has the cluster secret, and so renews the certificate by itself.</summary>
    public bool HoldsSecret { get; init; }

    public static bool IsHost(string text) => IPAddress.TryParse(text, out _) || (text.Length <= 253
        && (text is ['*', '.', ..] ? text[2..] : text).Split('.').All(label => label is { Length: > 0 and < 64 }
            && label[0] != '-' && label[^1] != '-' && label.All(each => char.IsAsciiLetterOrDigit(each) || each is '-' or '_')));

    public static bool IsOfHolder(X509Certificate2 certificate) =>
        certificate.Subject.EndsWith($", O={HolderOrganization}", StringComparison.Ordinal);

    /// <summary>
    /// Returns the name of a certificate's owner, for logs. It also works for certificates that Quorate did not issue.
    /// </summary>
    public static string OwnerOf(X509Certificate2 certificate) =>
        CertifiedName.Of(certificate).Text is { Length: > 0 } name ? name
        : SubjectAttribute.OrNull(certificate, SubjectAttribute.Unit) ?? certificate.Subject;

    public X500DistinguishedName ToSubject()
    {
        var subject = new X500DistinguishedNameBuilder();
        if (User is { Length: <= MaxCommonNameLength })
        {
            subject.AddCommonName(User);
        }

        subject.AddOrganizationalUnitName(Owner);
        subject.AddOrganizationName(HoldsSecret ? HolderOrganization : "Quorate");
        return subject.Build();
    }

    public IEnumerable<X509Extension> ToExtensions()
    {
        yield return new X509BasicConstraintsExtension(certificateAuthority: false, false, 0, critical: true);
        yield return new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true);
        if (Hosts.Count == 0)
        {
            yield return new X509EnhancedKeyUsageExtension([new(CertificateTrust.ClientUsage)], critical: false);
            if (User is { Length: > MaxCommonNameLength })
            {
                var uri = new SubjectAlternativeNameBuilder();
                uri.AddUri(new Uri(User));
                yield return uri.Build();
            }

            yield break;
        }

        // Servers are also clients: peers call each other, and the JSON gateway of Go etcd calls its own member.
        yield return new X509EnhancedKeyUsageExtension(
            [new(CertificateTrust.ServerUsage), new(CertificateTrust.ClientUsage)], critical: false);
        var names = new SubjectAlternativeNameBuilder();
        foreach (string host in Hosts.Distinct(StringComparer.OrdinalIgnoreCase))
        {
            if (IPAddress.TryParse(host, out IPAddress? address))
            {
                names.AddIpAddress(address);
            }
            else
            {
                names.AddDnsName(host);
            }
        }

        yield return names.Build();
    }
}
