using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Quorate.Transport.Tls;

namespace Quorate.Transport.Tests;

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

    private static string? Verify(X509Certificate2 certificate, X509Certificate2 trusted)
    {
        var trust = new CertificateTrust([trusted]);
        using var chain = new X509Chain { ChainPolicy = trust.CreatePolicy() };
        chain.Build(certificate);
        return trust.GetClientError(chain);
    }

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
