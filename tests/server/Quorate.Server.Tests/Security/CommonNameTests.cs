using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Quorate.Http.Tls;

namespace Quorate.Server.Tests.Security;

[NotUnderWine]
public sealed class CommonNameTests
{
    [Theory]
    [InlineData("CN=ann", "ann")]
    [InlineData("O=root, CN=ann", "ann")]
    [InlineData("O=root", "")]
    [InlineData("E=root@example.com, OU=root", "")]
    [InlineData("", "")]
    [InlineData("CN=Jürgen, O=x", "Jürgen")]
    public void The_etcd_user_name_is_taken_only_from_the_common_name_in_the_subject_of_a_client_certificate(
        string subject, string name)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        using X509Certificate2 certificate = request.CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        Assert.Equal(name, CommonName.Of(certificate));
    }

    [Fact]
    public void A_printable_common_name_may_contain_an_asterisk()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var subject = new X500DistinguishedName([.. Convert.FromHexString("300e310c300a06035504031303"), .. "*.a"u8]);
        using X509Certificate2 certificate = new CertificateRequest(subject, key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        Assert.Equal("*.a", CommonName.Of(certificate));
    }
}
