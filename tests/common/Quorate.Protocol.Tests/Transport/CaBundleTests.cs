using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Tests.Transport;

/// <summary>A second CA is appended to a file, in the forms that editors, shells and OpenSSL give it.</summary>
public sealed class CaBundleTests
{
    [Theory]
    [InlineData("clean", 2, false)]
    [InlineData("UTF-8 with a mark", 2, false)]
    [InlineData("UTF-16", 2, false)]
    [InlineData("UTF-16 with a mark", 2, false)]
    [InlineData("trusted", 2, false)]
    [InlineData("without a line break before it", 2, false)]
    [InlineData("a request", 1, false)]
    [InlineData("trusted, with settings", 1, true)]
    [InlineData("without one character", 1, true)]
    [InlineData("without one line", 1, true)]
    [InlineData("with a line twice", 1, true)]
    [InlineData("without its first line", 1, true)]
    [InlineData("without its last line", 1, true)]
    public void An_appended_CA_is_read_or_reported(string form, int count, bool hasDamage)
    {
        using X509Certificate2 first = Create("first"), second = Create("second");
        string text = second.ExportCertificatePem() + "\n";
        byte[] addition = form switch
        {
            "UTF-8 with a mark" => Encoding.UTF8.GetBytes($"\uFEFF{text}"),
            "UTF-16" => Encoding.Unicode.GetBytes(text),
            "UTF-16 with a mark" => Encoding.Unicode.GetBytes($"\uFEFF{text}"),
            "trusted" => PemEncoding.WriteUtf8("TRUSTED CERTIFICATE"u8, second.RawData),
            "trusted, with settings" => PemEncoding.WriteUtf8("TRUSTED CERTIFICATE"u8, [.. second.RawData, 0x30, 0]),
            "a request" => PemEncoding.WriteUtf8("CERTIFICATE REQUEST"u8, second.RawData),
            "without one character" => Encoding.ASCII.GetBytes(text.Remove(90, 1)),
            "without one line" => Encoding.ASCII.GetBytes(text.Remove(text.IndexOf('\n') + 66, 65)),
            "with a line twice" => Encoding.ASCII.GetBytes(text.Insert(text.IndexOf('\n'), "\n" + text.Split('\n')[1])),
            "without its first line" => Encoding.ASCII.GetBytes(text[text.IndexOf('\n')..]),
            "without its last line" => Encoding.ASCII.GetBytes(text[..text.IndexOf("-----END", StringComparison.Ordinal)]),
            _ => Encoding.ASCII.GetBytes(text),
        };
        string end = form == "without a line break before it" ? "" : "\n";

        (X509Certificate2Collection found, bool isDamaged) =
            PemFile.Authorities("ca.crt", [.. Encoding.ASCII.GetBytes(first.ExportCertificatePem() + end), .. addition]);

        Assert.Equal(((string[])["CN=first", "CN=second"])[..count], found.Select(each => each.Subject));
        Assert.Equal(hasDamage, isDamaged);
    }

    /// <summary>Each letter is a CA. One in lower case has lost a line.</summary>
    [Theory]
    [InlineData("A", "aB", "A")]
    [InlineData("A", "AbC", "AC")]
    [InlineData("AB", "B", "B")]
    [InlineData("AbC", "bC", "C")]
    public void New_damage_in_a_reloaded_file_removes_no_CA(string before, string after, string trusted)
    {
        Dictionary<char, string> texts = "ABC".ToDictionary(name => name, name =>
        {
            using X509Certificate2 ca = Create($"{name}");
            return ca.ExportCertificatePem() + "\n";
        });
        string path = Path.GetTempFileName();
        Write(before);
        var trust = CertificateTrust.FromFile(path);

        Write(after);

        Assert.Equal(trusted, string.Concat(trust.ReadConfigured()!.Certificates.Select(each => each.Subject[^1])));
        Assert.Equal(trusted == before, trust.Error is not null);
        File.Delete(path);

        void Write(string names) => File.WriteAllText(path, string.Concat(names.Select(name => texts.GetValueOrDefault(name)
            ?? texts[char.ToUpperInvariant(name)].Remove("-----BEGIN CERTIFICATE-----\n".Length + 65, 65))));
    }

    private static X509Certificate2 Create(string name)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(100));
    }
}
