using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Server.Tests.Security;

[NotUnderWine]
public sealed class CertifiedNameTests
{
    [Theory]
    [InlineData("CN=ann", "ann")]
    [InlineData("O=root, CN=ann", "ann")]
    [InlineData("O=root", "")]
    [InlineData("E=root@example.com, OU=root", "")]
    [InlineData("", "")]
    [InlineData("CN=Jürgen, O=x", "Jürgen")]
    public void Of_the_subject_of_a_client_certificate_only_the_common_name_is_a_user_name(
        string subject, string name)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        using X509Certificate2 certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        Assert.Equal(name, CertifiedName.Of(certificate).Text);
    }

    [Fact]
    public void A_printable_common_name_may_contain_an_asterisk()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var subject = new X500DistinguishedName([.. Convert.FromHexString("300e310c300a06035504031303"), .. "*.a"u8]);
        using X509Certificate2 certificate = new CertificateRequest(subject, key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        Assert.Equal("*.a", CertifiedName.Of(certificate).Text);
    }
}
