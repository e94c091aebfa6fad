using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Tests.Transport;

/// <summary>Any certificate can be listed as trusted, but only a CA certificate may issue other certificates.</summary>
[LinuxOnly]
public sealed class CertificateTrustTests : IDisposable
{
    private static readonly X500DistinguishedName s_trusted = new("CN=trusted");

    private readonly ECDsa _key = ECDsa.Create(ECCurve.NamedCurves.nistP256);

    public void Dispose() => _key.Dispose();

    /// <summary>Also checks that a certificate in the trust list passes validation itself, even if it is not a CA.</summary>
    [Theory]
    [InlineData(true, X509KeyUsageFlags.None, true)]
    [InlineData(true, X509KeyUsageFlags.KeyCertSign, true)]
    [InlineData(true, X509KeyUsageFlags.DigitalSignature, false)]
    [InlineData(false, X509KeyUsageFlags.None, false)]
    [InlineData(false, X509KeyUsageFlags.KeyCertSign, false)]
    [InlineData(null, X509KeyUsageFlags.None, false)]
    [InlineData(null, X509KeyUsageFlags.KeyCertSign, false)]
    public void A_certificate_in_the_trusted_CA_file_can_issue_other_certificates_only_if_it_is_a_CA(bool? isAuthority,
        X509KeyUsageFlags usage, bool mayIssue)
    {
        var request = new CertificateRequest(s_trusted, _key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        if (isAuthority is { } flag)
        {
            request.CertificateExtensions.Add(new X509BasicConstraintsExtension(flag, false, 0, critical: true));
        }

        if (usage != X509KeyUsageFlags.None)
        {
            request.CertificateExtensions.Add(new X509KeyUsageExtension(usage, critical: true));
        }

        using X509Certificate2 trusted = Sign(request), issued = Issue();

        Assert.Null(Verify(trusted, trusted));
        Assert.Equal(mayIssue, Verify(issued, trusted) is null);
    }

    /// <summary>An X.509 version 1 certificate has no extensions, so it cannot be marked as a CA.</summary>
    [Fact]
    public void A_trusted_X509_version_1_certificate_can_issue_other_certificates()
    {
        using X509Certificate2 newer = Sign(new CertificateRequest(s_trusted, _key, HashAlgorithmName.SHA256));
        using X509Certificate2 trusted = WithoutVersion(newer), issued = Issue();

        Assert.Equal(1, trusted.Version);
        Assert.Null(Verify(issued, trusted));
    }

    [Theory]
    [InlineData(-2)]
    [InlineData(2)]
    public void An_accepted_chain_is_refused_outside_the_validity_of_its_CA(int hours)
    {
        using X509Certificate2 ca = CreateCa(), issued = Issue();
        var anchors = new TrustAnchors([ca]);

        Assert.Null(anchors.GetError([issued], CertificateTrust.ClientUsage, DateTime.UtcNow));
        Assert.Contains("has expired or is not yet valid",
            anchors.GetError([issued], CertificateTrust.ClientUsage, DateTime.UtcNow.AddHours(hours)));
    }

    [Fact]
    public void A_client_follows_its_CA_file_and_keeps_the_last_CAs_while_the_file_is_empty_or_missing()
    {
        using X509Certificate2 ca = CreateCa(), issued = Issue(), other = Issue();
        string path = Path.GetTempFileName();
        File.WriteAllText(path, ca.ExportCertificatePem());
        var trust = CertificateTrust.FromFile(path);
        Assert.Null(trust.GetClientError([issued], chain: null));

        File.WriteAllText(path, other.ExportCertificatePem());
        Assert.Equal(CertificateTrust.ErrorPrefix + CertificatePathBuilder.UnknownAuthority,
            trust.GetClientError([issued], chain: null));
        File.WriteAllText(path, ca.ExportCertificatePem());
        Assert.Null(trust.GetClientError([issued], chain: null));
        File.WriteAllText(path, "");
        Assert.Null(trust.GetClientError([issued], chain: null));
        File.Delete(path);
        Assert.Null(trust.GetClientError([issued], chain: null));
    }

    /// <summary>Only Windows and macOS take this route. A custom root stands in for their stores.</summary>
    [Theory]
    [InlineData(true, 0, null)]
    [InlineData(true, 2, ParsedCertificate.Expired)]
    [InlineData(false, 0, CertificatePathBuilder.UnknownAuthority)]
    public void The_verdict_of_the_operating_system_is_reported_in_the_words_of_Go(bool isTrusted, int hours, string? error)
    {
        using X509Certificate2 ca = CreateCa(), issued = Issue();
        using var chain = new X509Chain { ChainPolicy = CertificateTrust.Of([]).CreatePolicy() };
        chain.ChainPolicy.VerificationTime = DateTime.Now.AddHours(hours);
        (isTrusted ? chain.ChainPolicy.CustomTrustStore : chain.ChainPolicy.ExtraStore).Add(ca);
        chain.Build(issued);

        Assert.Equal(error, SystemTrust.GetError(chain));
    }

    private static string? Verify(X509Certificate2 certificate, X509Certificate2 trusted) =>
        CertificateTrust.Of([trusted]).GetClientError([certificate], chain: null);

    private X509Certificate2 CreateCa() => new CertificateRequest(s_trusted, _key, HashAlgorithmName.SHA256)
    {
        CertificateExtensions = { X509BasicConstraintsExtension.CreateForCertificateAuthority() },
    }.CreateSelfSigned(DateTimeOffset.UtcNow.AddHours(-1), DateTimeOffset.UtcNow.AddHours(1));

    private X509Certificate2 Issue()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return Sign(new CertificateRequest("CN=issued", key, HashAlgorithmName.SHA256));
    }

    private X509Certificate2 Sign(CertificateRequest request) => request.Create(s_trusted,
        X509SignatureGenerator.CreateForECDsa(_key), DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1), [1]);

    /// <summary>
    /// Converts a certificate to X.509 version 1: removes the version field, whose default is 1 (RFC 5280 §4.1), and signs the
    /// result.
    /// </summary>
    private X509Certificate2 WithoutVersion(X509Certificate2 certificate)
    {
        AsnReader parts = new AsnReader(certificate.RawData, AsnEncodingRules.DER).ReadSequence(), fields = parts.ReadSequence();
        fields.ReadEncodedValue();
        var signed = new AsnWriter(AsnEncodingRules.DER);
        using (signed.PushSequence())
        {
            while (fields.HasData)
            {
                signed.WriteEncodedValue(fields.ReadEncodedValue().Span);
            }
        }

        var whole = new AsnWriter(AsnEncodingRules.DER);
        using (whole.PushSequence())
        {
            signed.CopyTo(whole);
            whole.WriteEncodedValue(parts.ReadEncodedValue().Span);
            whole.WriteBitString(X509SignatureGenerator.CreateForECDsa(_key).SignData(signed.Encode(), HashAlgorithmName.SHA256));
        }

        return X509CertificateLoader.LoadCertificate(whole.Encode());
    }
}
