using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>
/// The quick form of <see cref="CertificateTableTests"/>, which confirms the expected verdicts with Go etcd: no connections.
/// </summary>
public sealed class CertificateRulesTests
{
    /// <summary>Whether Go etcd accepts the <see cref="RandomChain"/> of each seed, from 0 on.</summary>
    private const string GoVerdicts =
        "+-++-++-+-+--++-+--++-++--+-+-+-+--+--+-++--++-+------++--+++-+++---+++++++-++---+++++-+-++--+-+-++-"
        + "-+--+-+-+++-----------+--+--+++++---++---+-++++-++-++-+-+-++++--+-++++-+++-----+--+-++-+--+++-+-+-+-"
        + "+-+++-+-+++-++--++++++--+--+-+++-+--+-+-+-+-+--++-----+------+-+-++++--+---+-+-+-+-++-+---+--+-++--+"
        + "+-++-+-+-+++-+------+--+-++-+++-++++----++--+-++++++-++++--+-+---+--+---+-+-+++++--+--+-++--++++++++";

    [Fact]
    public void Each_certificate_of_the_table_gets_the_verdict_of_Go()
    {
        var kinds = new CertificateKinds(IPAddress.Loopback, "http://127.0.0.1:0/");
        var trust = CertificateTrust.Of(PemFile.Certificates("CAs", Encoding.ASCII.GetBytes(kinds.Authorities)));

        Assert.All(kinds.All, kind =>
        {
            X509Certificate2[] sent = [.. kind.Sent.Select(each => each.Certificate)];
            using var chain = new X509Chain();
            chain.ChainPolicy.ExtraStore.AddRange(sent);
            Assert.Equal((kind.AsServer, kind.AsClient),
                (trust.GetServerError(sent[0], chain, "127.0.0.1") is null, trust.GetClientError(sent, chain) is null));
        });
        Assert.InRange(kinds.All.Count(kind => !kind.AsServer && !kind.AsClient), kinds.All.Count / 2, kinds.All.Count - 30);
    }

    /// <summary>Windows and macOS verify signatures through .NET's key types.</summary>
    [Fact]
    public void Signatures_other_than_Ed25519_get_the_same_verdicts_without_direct_calls_to_OpenSSL()
    {
        var kinds = new CertificateKinds(IPAddress.Loopback, "http://127.0.0.1:0/");
        X509Certificate2Collection cas = PemFile.Certificates("CAs", Encoding.ASCII.GetBytes(kinds.Authorities));

        Assert.All(kinds.All.Where(kind => kind.Name != "Ed25519 under Ed25519"), kind =>
        {
            X509Certificate2 leaf = kind.Sent[0].Certificate;
            foreach (ParsedCertificate issuer in cas.Concat(kind.Sent.Select(each => each.Certificate))
                .Where(each => each.Subject == leaf.Issuer).Select(each => ParsedCertificate.TryParse(each, out _))
                .OfType<ParsedCertificate>())
            {
                Assert.Equal(CertificateSignature.GetError(leaf, issuer, usesOpenSsl: true) is null,
                    CertificateSignature.GetError(leaf, issuer, usesOpenSsl: false) is null);
            }
        });
    }

    /// <summary>Go accepts this chain, and then matches it with the excluded address.</summary>
    [Fact]
    public void An_excluded_address_is_refused_in_its_IPv4_mapped_form_too()
    {
        Issuer root = Issuer.Sign(null, "root", null, (-1, 1), Extensions.Ca, Extensions.Exclude("IP:10.0.0.0/255.0.0.0"));
        Issuer leaf = root.Sign("leaf", Extensions.Names("IP:::ffff:10.0.0.1"));

        Assert.EndsWith("is excluded by a constraint",
            CertificateTrust.Of([root.Certificate]).GetClientError([leaf.Certificate], chain: null));
    }

    [Fact]
    public void Random_chains_get_the_recorded_verdicts_of_Go()
    {
        IEnumerable<char> found = Enumerable.Range(0, GoVerdicts.Length).Select(seed => new RandomChain(seed)).Select(chain =>
            CertificateTrust.Of([.. chain.Trusted.Select(each => each.Certificate)])
                .GetClientError([.. chain.Sent.Select(each => each.Certificate)], chain: null) is null ? '+' : '-');

        Assert.Equal(GoVerdicts, string.Concat(found));
    }
}
