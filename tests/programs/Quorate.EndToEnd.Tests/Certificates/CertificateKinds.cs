using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using static System.Security.Cryptography.X509Certificates.X509KeyUsageFlags;
using static Quorate.EndToEnd.Tests.Certificates.Extensions;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>
/// The table of valid and invalid certificate chains for one IP address, with Go's verdicts, and the CA bundle to verify them.
/// </summary>
public sealed class CertificateKinds
{
    private static readonly (int, int) s_now = (-10, 10);
    private static readonly (int, int) s_past = (-10, -1);
    private static readonly (int, int) s_future = (1, 10);
    private static readonly RSA s_rsa = RSA.Create(2048);

    private readonly List<CertificateKind> _all = [];
    private readonly List<Issuer> _trusted = [];
    private readonly IPAddress _address;
    private readonly X509Extension _here;
    private readonly Issuer _root;

    /// <param name="issuerUrl">
    /// The URL that one test certificate gives for downloading its intermediate CA. The programs under test must not fetch it.
    /// </param>
    public CertificateKinds(IPAddress address, string issuerUrl)
    {
        _address = address;
        _here = Names($"IP:{address}");
        _root = Trust(Issuer.Root("root"));
        AddAlgorithms();
        AddLeaves();
        AddAnchors();
        AddIntermediates(issuerUrl);
        AddEqualNames();
        AddRenewals();
        AddNameConstraints();
        AddPolicies();
    }

    public IReadOnlyList<CertificateKind> All => _all;

    /// <summary>The bundle of trusted CAs in PEM format.</summary>
    public string Authorities => string.Join('\n', _trusted.Select(each => each.Pem));

    private static Issuer WithRsa(Issuer? issuer, string name, RSA key, params X509Extension[] extensions) => Issuer.Sign(issuer,
        name, X509SignatureGenerator.CreateForRSA(key, RSASignaturePadding.Pkcs1), key.ExportPkcs8PrivateKeyPem(), s_now,
        extensions);

    private static Issuer WithCurve(Issuer issuer, string name, string curve, params X509Extension[] extensions)
    {
        var key = ECDsa.Create(ECCurve.CreateFromFriendlyName(curve));
        return Issuer.Sign(issuer, name, X509SignatureGenerator.CreateForECDsa(key), key.ExportPkcs8PrivateKeyPem(), s_now,
            extensions);
    }

    private void AddAlgorithms()
    {
        Issuer edwards = Trust(Issuer.Root("edwards", new Ed25519Key())), rsa = Trust(WithRsa(null, "rsa", s_rsa, Ca));
        Issuer middle = _root.Sign("middle", Ca), p384 = WithCurve(_root, "p384", "nistP384", Ca);
        Issuer koblitz = WithCurve(_root, "koblitz", "secp256k1", Ca), forger = WithRsa(null, "rsa", RSA.Create(2048), Ca);
        Accept("ECDSA", Leaf(_root));
        Accept("RSA", WithRsa(_root, "leaf", s_rsa, _here));
        Accept("P-521 under P-384", WithCurve(p384, "leaf", "nistP521", _here).Resign(p384, "SHA384withECDSA"), p384);
        Accept("Ed25519 under Ed25519", Issuer.Sign(edwards, "leaf", new Ed25519Key(), s_now, _here));
        Accept("Ed25519 with an intermediate", Issuer.Sign(middle, "leaf", new Ed25519Key(), s_now, _here), middle);
        Accept("signed with ECDSA and SHA-512", Leaf(_root).Resign(_root, "SHA512withECDSA"));
        foreach (string algorithm in (string[])["SHA256withRSA", "SHA384withRSA", "SHA512withRSA", "SHA256withRSAandMGF1",
            "SHA384withRSAandMGF1", "SHA512withRSAandMGF1"])
        {
            Accept($"signed with {algorithm}", Leaf(rsa).Resign(rsa, algorithm));
            Refuse($"forged with {algorithm}", Leaf(rsa).Resign(forger, algorithm));
        }

        Issuer old = WithRsa(null, "old", s_rsa, Ca);
        Accept("root that signs itself with SHA-1", Leaf(Trust(old.Resign(old, "SHA1withRSA"))));
        Accept("root with 1024 bits", Leaf(Trust(WithRsa(null, "1024", RSA.Create(1024), Ca))));
        Refuse("signed with SHA-1", Leaf(rsa).Resign(rsa, "SHA1withRSA"));
        Refuse("signed with MD5", Leaf(rsa).Resign(rsa, "MD5withRSA"));
        Refuse("signed with SHA-224", Leaf(rsa).Resign(rsa, "SHA224withRSA"));
        Refuse("intermediate signed with SHA-1", Leaf(middle), middle.Resign(_root, "SHA1withECDSA"));
        Refuse("intermediate on secp256k1", Leaf(koblitz), koblitz);
        Accept("RSA key of 8192 bits beside the path", Leaf(_root), WithModulus(1024));
        Refuse("longer RSA key beside the path", Leaf(_root), WithModulus(1025));
        Refuse("forged with ECDSA", Leaf(Issuer.Root("root")));
        Refuse("forged with Ed25519", Leaf(Issuer.Root("edwards", new Ed25519Key())));
        Refuse("forged with Ed25519 for an ECDSA root", Leaf(Issuer.Root("root", new Ed25519Key())));
        Refuse("forged with ECDSA for an RSA root", Leaf(Issuer.Root("rsa")));
    }

    private void AddLeaves()
    {
        Refuse("expired", Issuer.Sign(_root, "leaf", null, s_past, _here));
        Refuse("not yet valid", Issuer.Sign(_root, "leaf", null, s_future, _here));
        Add("for servers", true, false, Leaf(_root, Usages(ForServers)));
        Add("for clients", false, true, Leaf(_root, Usages(ForClients)));
        Accept("for any usage", Leaf(_root, Usages(ForAll)));
        Refuse("for signing code", Leaf(_root, Usages(ForCode)));
        Accept("key usages as from Vault",
            Leaf(_root, Usages(ForServers, ForClients), KeyUsage(DigitalSignature | KeyAgreement | KeyEncipherment)));
        Accept("key usage without signatures", WithRsa(_root, "leaf", s_rsa, _here, KeyUsage(KeyEncipherment)));
        Accept("leaf with the CA flag", Leaf(_root, Ca));
        Accept("no subject, as from cert-manager", _root.Sign("", Critical(_here)));
        Accept("IPv4-mapped address", _root.Sign("leaf", Names($"IP:{_address.MapToIPv6()}")));
        Accept("odd names beside the address",
            _root.Sign("leaf", Names("DNS:0.0.0.0", "DNS:", "DNS:a_b.test.", "dirName:CN=x", $"IP:{_address}")));
        Add("address only in the common name", false, true, _root.Sign(_address.ToString()));
        Add("version 1", false, true, _root.Sign("leaf").Resign(_root, version1: true));
        _all.Add(new CertificateKind("another address", false, true, [_root.Sign("leaf", Names("IP:::2"))]) { AsPeer = false });
        Accept("unknown extension", Leaf(_root, Unknown));
        Refuse("unknown critical extension", Leaf(_root, Critical(Unknown)));
        Refuse("critical key identifier", Leaf(_root, Critical(KeyId(1))));
        Refuse("critical issuer key identifier", Leaf(_root, Critical(IssuerKeyId(1))));
        Refuse("critical names of unknown kinds only", _root.Sign("leaf", Critical(Names("dirName:CN=x"))));
        Refuse("name that is not ASCII", _root.Sign("leaf", Names($"IP:{_address}", "DNS:müller.test")));
        Refuse("URI with a malformed host", _root.Sign("leaf", Names($"IP:{_address}", "URI:spiffe://a..test/")));
        Refuse("address of eight bytes", _root.Sign("leaf", Names($"IP:{_address}", "IP:10.0.0.0/255.0.0.0")));
    }

    private void AddAnchors()
    {
        Issuer stranger = Issuer.Root("stranger"), pinned = Trust(stranger.Sign("pinned intermediate", Ca));
        Issuer plain = Root("plain", _here, KeyUsage(DigitalSignature | KeyCertSign));
        Issuer auto = Root("auto", _here, Ca, KeyUsage(DigitalSignature | KeyEncipherment | CrlSign)), v1 = Issuer.Root("v1");
        Issuer below = Root("length 0", Issuer.Authority(0)).Sign("middle", Ca);
        Accept("trusted intermediate", Leaf(pinned));
        Accept("trusted intermediate with its unknown root", Leaf(pinned), pinned, stranger);
        Accept("trusted itself, as with auto TLS", auto);
        Accept("trusted itself, without the CA flag", plain);
        Accept("trusted itself, of an unknown CA", Trust(stranger.Sign("pinned leaf", _here)));
        Accept("root of version 1", Leaf(Trust(v1.Resign(v1, version1: true))));
        Refuse("namesake of a trusted leaf", stranger.Sign("pinned leaf", _here));
        Refuse("trusted itself, but expired", Trust(Issuer.Sign(null, "pinned and expired", null, s_past, _here)));
        Refuse("trusted itself, but for signing code", Root("pinned for code", _here, Usages(ForCode)));
        Refuse("root without the CA flag", Leaf(plain));
        Refuse("root that may not sign certificates", Leaf(auto));
        Refuse("expired root", Leaf(Trust(Issuer.Sign(null, "expired root", null, s_past, Ca))));
        Refuse("root that is not yet valid", Leaf(Trust(Issuer.Sign(null, "future root", null, s_future, Ca))));
        Refuse("root with an unknown critical extension", Leaf(Root("critical root", Ca, Critical(Unknown))));
        Refuse("root for signing code", Leaf(Root("code root", Ca, Usages(ForCode))));
        Refuse("root that allows no intermediate", Leaf(below), below);
        Refuse("self-signed", Issuer.Sign(null, "leaf", null, s_now, _here));
        Refuse("of a stranger", Leaf(stranger), stranger);
        Refuse("of a stranger, followed by a valid chain", Leaf(stranger), Leaf(_root), _root);
    }

    private void AddIntermediates(string issuerUrl)
    {
        Issuer middle = _root.Sign("middle", Issuer.Authority(1)), lower = middle.Sign("lower", Ca);
        Issuer lowest = lower.Sign("lowest", Ca), forServers = _root.Sign("middle", Ca, Usages(ForServers));
        Accept("intermediate", Leaf(middle), middle);
        Accept("intermediates out of order, with duplicates", Leaf(lower), _root, middle, Issuer.Root("x"), lower, middle);
        Refuse("path too long", Leaf(lowest), lowest, lower, middle);
        Refuse("intermediate not sent", Leaf(middle));
        Refuse("intermediate to be fetched", Leaf(middle, new X509AuthorityInformationAccessExtension(null, [issuerUrl])));
        Refuse("malformed certificate beside the path", Leaf(_root), _root.Sign("x", Names("DNS:müller.test")));
        Add("intermediate for servers", true, false, Leaf(forServers), forServers);
        Refuse("leaf for clients under an intermediate for servers", Leaf(forServers, Usages(ForClients)), forServers);
        foreach ((string name, Issuer bad) in ((string, Issuer)[])
        [
            ("that has expired", Issuer.Sign(_root, "middle", null, s_past, Ca)),
            ("that is not yet valid", Issuer.Sign(_root, "middle", null, s_future, Ca)),
            ("without the CA flag", _root.Sign("middle", KeyUsage(KeyCertSign))),
            ("that is no CA", _root.Sign("middle", NoCa)),
            ("of version 1", middle.Resign(_root, version1: true)),
            ("that may not sign certificates", _root.Sign("middle", Ca, KeyUsage(DigitalSignature))),
            ("with an unknown critical extension", _root.Sign("middle", Ca, Critical(Unknown))),
            ("that is forged", Issuer.Root("root").Sign("middle", Ca)),
        ])
        {
            Refuse($"intermediate {name}", Leaf(bad), bad);
        }
    }

    private void AddEqualNames()
    {
        Issuer first = Root("twin", Ca), second = Root("twin", Ca), namesake = _root.Sign("root", Ca), fake = Issuer.Root("twin");
        Issuer rolled = Root("rolled", Issuer.Authority(0)).Sign("rolled", Ca);
        Accept("subject of its CA, as from cfssl", _root.Sign("root", _here));
        Accept("one subject for the whole chain", namesake.Sign("root", _here), namesake);
        Accept("subject and key of its CA", _root.Reissue(_root, s_now, _here));
        Accept("first of two CAs of one name", Leaf(first));
        Accept("second of two CAs of one name", Leaf(second));
        Accept("wrong issuer key identifier", Leaf(Root("identified", Ca, KeyId(1)), IssuerKeyId(2)));
        Refuse("third of two CAs of one name", Leaf(fake), fake);
        Refuse("forged with the right key identifier", Leaf(Issuer.Root("identified"), IssuerKeyId(1)));
        Refuse("self-signed with the subject of a CA", Issuer.Sign(null, "root", null, s_now, _here, Ca));
        Refuse("issuer name in another case", Leaf(Issuer.Sign(null, "ROOT", _root.Signer, _root.KeyPem, s_now, Ca)));
        Refuse("self-issued intermediate beyond the path length", Leaf(rolled), rolled);
    }

    private void AddRenewals()
    {
        Issuer before = Trust(Issuer.Sign(null, "renewed", null, s_past, Ca, KeyId(1)));
        Trust(before.Reissue(null, s_now, Ca, KeyId(1)));
        Accept("renewed root with its old serial number named, as from easy-rsa",
            Leaf(before, X509AuthorityKeyIdentifierExtension.CreateFromCertificate(before.Certificate, true, true)));

        Issuer copied = _root.Sign("copied", Ca), middle = _root.Sign("middle", Ca), other = Issuer.Root("other");
        Issuer expired = middle.Reissue(_root, s_past, Ca), foreign = middle.Reissue(other, s_now, Ca);
        Issuer forCode = middle.Reissue(_root, s_now, Ca, Usages(ForCode));
        Issuer limited = middle.Reissue(_root, s_now, Ca, Permit("IP:10.0.0.0/255.0.0.0"));
        Trust(copied.Reissue(_root, s_past, Ca));
        Accept("expired copy of the intermediate in the bundle", Leaf(copied), copied);
        Refuse("only the expired copy in the bundle", Leaf(copied));
        Accept("intermediate of two roots", Leaf(middle), foreign, other, middle);
        Accept("only the last copy of the intermediate is valid", Leaf(middle), expired, forCode, limited, middle);
        Refuse("each copy of the intermediate has another fault", Leaf(middle), expired, forCode, limited, foreign);
        Accept("new root and its cross certificate", Leaf(other), other, other.Reissue(_root, s_now, Ca));
        Refuse("new root and its expired cross certificate", Leaf(other), other, other.Reissue(_root, s_past, Ca));
        Accept("needless expired cross certificate", Leaf(_root), _root.Reissue(other, s_past, Ca));
        Refuse("cross certificate in the wrong direction", Leaf(other), _root.Reissue(other, s_now, Ca));
        Accept("loop with an exit", Leaf(middle), foreign, other.Reissue(middle, s_now, Ca), middle);
        Refuse("loop without an exit", Leaf(middle), foreign, other.Reissue(middle, s_now, Ca));

        // Each of these has signed all the others, so there are more than 20! paths.
        Refuse("maze of paths",
            [Leaf(other), .. Enumerable.Range(0, 20).Select(id => other.Reissue(null, s_now, Ca, Names($"DNS:{id}.test")))]);
    }

    private void AddNameConstraints()
    {
        foreach ((bool isAccepted, string rule, string constraint, string name) in ((bool, string, string, string)[])
        [
            (true, "permit", "DNS:a.test", "DNS:A.test"), (true, "permit", "DNS:a.test", "DNS:*.b.a.test"),
            (false, "permit", "DNS:a.test", "DNS:ba.test"), (false, "permit", "DNS:a.test", "DNS:*.test"),
            (true, "permit", "DNS:.a.test", "DNS:b.a.test"), (false, "permit", "DNS:.a.test", "DNS:a.test"),
            (false, "permit", "DNS:a.test", "DNS:b..a.test"), (false, "exclude", "DNS:a.test", "DNS:a.test."),
            (true, "exclude", "DNS:a.test", "DNS:b.test"), (false, "exclude", "DNS:a.test", "DNS:b.A.test"),
            (false, "exclude", "DNS:b.a.test", "DNS:*.a.test"), (false, "exclude", "DNS:", "DNS:a.test"),
            (true, "permit", "IP:127.0.0.0/255.0.0.0", "DNS:a.test"), (false, "permit", "IP:127.0.0.0/255.0.0.0", "IP:::1"),
            (false, "permit", "IP:127.0.0.0/255.0.0.0", "IP:10.0.0.1"),
            (true, "exclude", "IP:10.0.0.0/255.128.0.0", "IP:10.128.0.1"),
            (false, "exclude", "IP:10.0.0.0/255.128.0.0", "IP:10.127.0.1"),
            (false, "permit", "IP:127.0.0.0/255.0.0.0", "IP:::ffff:127.0.0.1"),
            (false, "exclude", "IP:10.0.0.0/255.0.255.0", "DNS:a.test"),
            (true, "permit", "email:a.test", "email:jane@b.a.test"), (false, "permit", "email:a.test", "email:jane@b.test"),
            (true, "permit", "email:jane@a.test", "email:jane@A.test"),
            (false, "permit", "email:jane@a.test", "email:Jane@a.test"),
            (false, "exclude", "email:jane@a.test", "email:\"jane\"@a.test"),
            (true, "permit", "URI:a.test", "URI:spiffe://a.test:1/etcd"), (false, "permit", "URI:a.test", "URI:spiffe://b.test"),
            (false, "exclude", "URI:a.test", "URI:https://10.0.0.1"), (false, "permit", "DNS:a.test", "URI:urn:uuid:1"),
            (false, "permit", "dirName:CN=leaf", "DNS:a.test"),
        ])
        {
            Issuer middle = _root.Sign("middle", Ca, rule == "permit" ? Permit(constraint) : Exclude(constraint));
            Add($"{name} under {rule} {constraint}", isAccepted, isAccepted, middle.Sign("leaf", Names($"IP:{_address}", name)),
                middle);
        }

        Issuer limited = Root("limited", Ca, Permit("DNS:a.test")), wider = limited.Sign("middle", Ca, Permit("DNS:test"));
        Issuer named = limited.Sign("middle", Ca, Names("DNS:b.test"));
        Accept("common name outside the constraints", limited.Sign("jane.doe", _here));
        Add("common name outside the constraints, without other names", false, true, limited.Sign("jane.doe"));
        Accept("subject constraint that is not critical", Leaf(Root("loose", Ca, Critical(Permit("dirName:O=x"), false))));
        Refuse("intermediate that widens the constraints", wider.Sign("leaf", Names($"IP:{_address}", "DNS:b.test")), wider);
        Refuse("intermediate with a name outside the constraints", Leaf(named), named);
    }

    private void AddPolicies()
    {
        const string One = "1.2.3.1", Two = "1.2.3.2";
        Issuer strict = _root.Sign("middle", Ca, Policies(One), RequirePolicy());
        Issuer mapping = strict.Sign("lower", Ca, Policies(One), MapPolicy(One, Two), InhibitAnyPolicy());
        Accept("critical policy", Leaf(_root, Policies(One)));
        Accept("required policy", Leaf(strict, Policies(One)), strict);
        Accept("any policy for a required one", Leaf(strict, Policies(AnyPolicy)), strict);
        Accept("mapped policy", Leaf(mapping, Policies(Two)), mapping, strict);
        Refuse("required policy missing", Leaf(strict), strict);
        Refuse("another than the required policy", Leaf(strict, Policies(Two)), strict);
        Refuse("policy that was mapped away", Leaf(mapping, Policies(One)), mapping, strict);
        Refuse("any policy where it is inhibited", Leaf(mapping, Policies(AnyPolicy)), mapping, strict);
    }

    /// <summary>Certifies a made-up public key, because a real one of this length takes many seconds to generate.</summary>
    private Issuer WithModulus(int bytes)
    {
        using var key = RSA.Create(new RSAParameters { Modulus = [.. Enumerable.Repeat((byte)0xfd, bytes)], Exponent = [3] });
        return Issuer.Sign(_root, "long", X509SignatureGenerator.CreateForRSA(key, RSASignaturePadding.Pkcs1), "", s_now);
    }

    private Issuer Trust(Issuer anchor)
    {
        _trusted.Add(anchor);
        return anchor;
    }

    private Issuer Root(string name, params X509Extension[] more) => Trust(Issuer.Sign(null, name, null, s_now, more));

    private Issuer Leaf(Issuer issuer, params X509Extension[] more) => issuer.Sign("leaf", [_here, .. more]);

    private void Accept(string name, params Issuer[] sent) => Add(name, true, true, sent);

    private void Refuse(string name, params Issuer[] sent) => Add(name, false, false, sent);

    private void Add(string name, bool asServer, bool asClient, params Issuer[] sent) =>
        _all.Add(new CertificateKind(name, asServer, asClient, sent));
}
