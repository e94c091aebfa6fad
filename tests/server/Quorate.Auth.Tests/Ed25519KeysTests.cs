using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using Quorate.Auth.Errors;
using Quorate.Auth.Tokens;

namespace Quorate.Auth.Tests;

/// <summary>Tests Ed25519 signatures with the test vectors of RFC 8037, appendix A.</summary>
[NotUnderWine]
public sealed class Ed25519KeysTests
{
    private const string Secret = "nWGxne_9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A";
    private const string Public = "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo";
    private const string Signed = "eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc";
    private const string Signature = "hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg";

    private static readonly byte[] s_privateFile = Pem("PRIVATE KEY", "302e020100300506032b657004220420", Secret);
    private static readonly byte[] s_publicFile = Pem("PUBLIC KEY", "302a300506032b6570032100", Public);

    [Fact]
    public void Signatures_match_the_test_vector_of_RFC_8037()
    {
        JwtKeys keys = JwtKeys.Load("EdDSA", s_publicFile, s_privateFile);
        byte[] data = Encoding.ASCII.GetBytes(Signed);
        Assert.Equal(Signature, Base64Url.EncodeToString(keys.Sign!(data)));
        Assert.True(keys.Verify(data, Base64Url.DecodeFromChars(Signature)));
        data[0] ^= 1;
        Assert.False(keys.Verify(data, Base64Url.DecodeFromChars(Signature)));
        Assert.False(keys.Verify(data, []));
    }

    [Fact]
    public void A_public_key_alone_verifies_but_cannot_sign()
    {
        JwtKeys keys = JwtKeys.Load("EdDSA", s_publicFile, null);
        Assert.Null(keys.Sign);
        Assert.True(keys.Verify(Encoding.ASCII.GetBytes(Signed), Base64Url.DecodeFromChars(Signature)));
    }

    [Fact]
    public void Mismatched_key_pairs_and_keys_of_the_wrong_type_are_rejected()
    {
        byte[] other = Pem("PUBLIC KEY", "302a300506032b6570032100", Secret);
        Assert.Equal("auth: public and private keys don't match", Refusal(other, s_privateFile));
        using var curve = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        string[] others = ["", "nonsense", curve.ExportPkcs8PrivateKeyPem(), Encoding.ASCII.GetString(s_publicFile)];
        foreach (string file in others)
        {
            Assert.StartsWith("auth: invalid key for EdDSA: ", Refusal(null, Encoding.ASCII.GetBytes(file)));
            Assert.StartsWith("auth: invalid key for RS256: ", Refusal(null, Encoding.ASCII.GetBytes(file), "RS256"));
        }

        static string Refusal(byte[]? publicKey, byte[] privateKey, string method = "EdDSA") =>
            Assert.Throws<AuthException>(() => { JwtKeys.Load(method, publicKey, privateKey); }).Message;
    }

    private static byte[] Pem(string label, string prefix, string key) =>
        Encoding.ASCII.GetBytes(PemEncoding.WriteString(label,
            [.. Convert.FromHexString(prefix), .. Base64Url.DecodeFromChars(key)]));
}
