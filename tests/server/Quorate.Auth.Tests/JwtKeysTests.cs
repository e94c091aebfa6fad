using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Quorate.Auth.Errors;
using Quorate.Auth.Tokens;

namespace Quorate.Auth.Tests;

/// <summary>Tests loading the key files for JWTs (spec 03 §6.5).</summary>
[NotUnderWine]
public sealed class JwtKeysTests
{
    private static readonly byte[] s_data = [.. "header.claims"u8];

    [Theory]
    [InlineData("RS256")]
    [InlineData("PS512")]
    [InlineData("ES256")]
    public void A_certificate_is_accepted_as_the_public_key_for_verifying_JWTs(string method)
    {
        (byte[] privateKey, byte[] certificate) = Make(method);
        JwtKeys signing = JwtKeys.Load(method, null, privateKey), verifying = JwtKeys.Load(method, certificate, null);
        byte[] signature = signing.Sign!(s_data);

        Assert.Null(verifying.Sign);
        Assert.True(verifying.Verify(s_data, signature));
        Assert.True(signing.Verify(s_data, signature));
        Assert.False(verifying.Verify([1], signature));
        Assert.NotNull(JwtKeys.Load(method, certificate, privateKey).Sign);
        Assert.Equal("auth: public and private keys don't match",
            Assert.Throws<AuthException>(() => { JwtKeys.Load(method, certificate, Make(method).PrivateKey); }).Message);
    }

    [Fact]
    public void A_PKCS8_key_is_read_under_an_EC_label()
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        byte[] file = Encoding.ASCII.GetBytes(PemEncoding.WriteString("EC PRIVATE KEY", key.ExportPkcs8PrivateKey()));
        Assert.True(key.VerifyData(s_data, JwtKeys.Load("ES256", null, file).Sign!(s_data), HashAlgorithmName.SHA256));
    }

    [Fact]
    public void A_certificate_whose_key_type_does_not_match_the_JWT_signing_method_is_rejected() => Assert.Equal(
        "auth: invalid key for RS256: the certificate has a key of another kind",
        Assert.Throws<AuthException>(() => { JwtKeys.Load("RS256", Make("ES256").Certificate, null); }).Message);

    [Fact]
    public void An_ECDSA_key_whose_curve_does_not_match_the_JWT_signing_method_loads_but_fails_to_sign()
    {
        JwtKeys keys = JwtKeys.Load("ES384", null, Make("ES256").PrivateKey);
        Assert.Equal("key is invalid", Assert.Throws<AuthException>(() => { keys.Sign!(s_data); }).Message);
    }

    [Fact]
    public void An_encrypted_private_key_is_rejected_with_a_message_that_says_so()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        byte[] file = Encoding.ASCII.GetBytes(key.ExportEncryptedPkcs8PrivateKeyPem("secret",
            new PbeParameters(PbeEncryptionAlgorithm.Aes256Cbc, HashAlgorithmName.SHA256, 10)));
        Assert.StartsWith("auth: invalid key for ES256: priv-key is encrypted",
            Assert.Throws<AuthException>(() => { JwtKeys.Load("ES256", null, file); }).Message);
    }

    private static (byte[] PrivateKey, byte[] Certificate) Make(string method)
    {
        using AsymmetricAlgorithm key = method[0] == 'E' ? ECDsa.Create(ECCurve.NamedCurves.nistP256) : RSA.Create(2048);
        CertificateRequest request = key is ECDsa curve
            ? new CertificateRequest("CN=tokens", curve, HashAlgorithmName.SHA256)
            : new CertificateRequest("CN=tokens", (RSA)key, HashAlgorithmName.SHA256, RSASignaturePadding.Pkcs1);
        using X509Certificate2 certificate = request.CreateSelfSigned(DateTimeOffset.UnixEpoch,
            DateTimeOffset.UnixEpoch.AddYears(100));
        return (Encoding.ASCII.GetBytes(key.ExportPkcs8PrivateKeyPem()),
            Encoding.ASCII.GetBytes(certificate.ExportCertificatePem()));
    }
}
