using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>
/// A set of valid and invalid test certificates for one IP address, and the CA bundle to verify them with. Together they cover
/// every validation rule.
/// </summary>
public sealed class CertificateKinds
{
    private const string ForServers = "1.3.6.1.5.5.7.3.1";
    private const string ForClients = "1.3.6.1.5.5.7.3.2";
    private const string ForAll = "2.5.29.37.0";
    private const string ForCode = "1.3.6.1.5.5.7.3.3";

    private readonly List<CertificateKind> _all = [];

    /// <param name="issuerUrl">
    /// The URL that one test certificate gives for downloading its intermediate CA. The programs under test must not fetch it.
    /// </param>
    public CertificateKinds(IPAddress address, string issuerUrl)
    {
        X509Extension here = Names(address), both = Usages(ForServers, ForClients), authority = Issuer.Authority();
        Issuer root = Issuer.Root("root"), edwards = Issuer.Root("edwards", new Ed25519Key()), stranger = Issuer.Root("stranger"),
            unknown = Issuer.Root("unknown");
        Issuer between = root.Sign("between", authority), trusted = unknown.Sign("trusted", authority);

        // Like the certificate that --auto-tls generates: marked as a CA, but without the key usage to sign certificates.
        Issuer alone = Issuer.Sign(null, "alone", null, (-1, 10), here, both, Issuer.Authority(), new X509KeyUsageExtension(
            X509KeyUsageFlags.DigitalSignature | X509KeyUsageFlags.KeyEncipherment | X509KeyUsageFlags.CrlSign, critical: true));
        Issuer plain = Issuer.Sign(null, "plain", null, (-1, 10), here, both, new X509KeyUsageExtension(
            X509KeyUsageFlags.DigitalSignature | X509KeyUsageFlags.KeyCertSign, critical: true));
        Authorities = string.Join('\n', new[] { root, edwards, trusted, alone, plain }.Select(each => each.Pem));

        Add("ECDSA", root.Sign("leaf", here, both), true, true);
        using (RSA rsa = RSA.Create(2048))
        {
            Add("RSA", Issuer.Sign(root, "leaf", X509SignatureGenerator.CreateForRSA(rsa, RSASignaturePadding.Pkcs1),
                rsa.ExportPkcs8PrivateKeyPem(), (-1, 10), here, both), true, true);
        }

        Add("Ed25519", Issuer.Sign(root, "leaf", new Ed25519Key(), (-1, 10), here, both), true, true);
        Add("Ed25519 of an authority with Ed25519", Issuer.Sign(edwards, "leaf", new Ed25519Key(), (-1, 10), here, both), true,
            true);
        Add("Ed25519 behind an authority between", Issuer.Sign(between, "leaf", new Ed25519Key(), (-1, 10), here, both), true,
            true, between);
        Add("behind an authority between", between.Sign("leaf", here, both), true, true, between);
        Add("behind an authority between that is not sent", between.Sign("leaf", here, both), false, false);
        Add("not sent, but to be fetched", between.Sign("leaf", here, both, new X509AuthorityInformationAccessExtension(
            ocspUris: null, [issuerUrl])), false, false);
        Add("behind a trusted authority between", trusted.Sign("leaf", here, both), true, true);
        Add("behind a trusted authority between, with its unknown root", trusted.Sign("leaf", here, both), true, true, trusted,
            unknown);
        Add("trusted by itself", alone, true, true);
        Add("trusted by itself, without the CA flag", plain, true, true);
        Add("behind a trusted one without the CA flag", plain.Sign("leaf", here, both), false, false);
        Add("signed by itself", Issuer.Sign(null, "leaf", null, (-1, 10), here, both), false, false);
        Add("of a stranger", stranger.Sign("leaf", here, both), false, false, stranger);
        Add("expired", Issuer.Sign(root, "leaf", null, (-10, -1), here, both), false, false);
        Add("not yet valid", Issuer.Sign(root, "leaf", null, (1, 10), here, both), false, false);
        Add("for servers", root.Sign("leaf", here, Usages(ForServers)), true, false);
        Add("for clients", root.Sign("leaf", here, Usages(ForClients)), false, true);
        Add("for any usage", root.Sign("leaf", here, Usages(ForAll)), true, true);
        Add("for no usage in particular", root.Sign("leaf", here), true, true);
        Add("for signing code", root.Sign("leaf", here, Usages(ForCode)), false, false);
        Add("with its address as common name alone", root.Sign(address.ToString(), both), false, true);
        Issuer forServers = root.Sign("for servers", authority, Usages(ForServers)),
            expired = Issuer.Sign(root, "expired", null, (-10, -1), authority), none = root.Sign("none", here, both),
            low = root.Sign("low", Issuer.Authority(length: 0)), below = low.Sign("below", authority),
            mute = root.Sign("mute", authority, new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true));
        Add("behind an authority for servers", forServers.Sign("leaf", here, both), true, false, forServers);
        Add("behind an expired authority", expired.Sign("leaf", here, both), false, false, expired);
        Add("behind one who is no authority", none.Sign("leaf", here, both), false, false, none);
        Add("behind an authority that may not sign certificates", mute.Sign("leaf", here, both), false, false, mute);
        Add("too far from its authority", below.Sign("leaf", here, both), false, false, below, low);
        Add("with an unknown critical extension", root.Sign("leaf", here, both,
            new X509Extension("1.2.3.4", [5, 0], critical: true)), false, false);
    }

    public IReadOnlyList<CertificateKind> All => _all;

    /// <summary>The bundle of trusted CAs in PEM format.</summary>
    public string Authorities { get; }

    private void Add(string name, Issuer leaf, bool asServer, bool asClient, params Issuer[] following) =>
        _all.Add(new CertificateKind(name, asServer, asClient,
            string.Join('\n', following.Prepend(leaf).Select(each => each.Pem)),
            leaf.KeyPem));

    private static X509EnhancedKeyUsageExtension Usages(params string[] usages) =>
        new([.. usages.Select(usage => new Oid(usage))], critical: false);

    private static X509Extension Names(IPAddress address)
    {
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(address);
        return names.Build();
    }
}
