using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.Extensions.Time.Testing;
using Quorate.Http.Tls;

namespace Quorate.Server.Tests.Security;

/// <summary>What the file of --external-ca-file names, in the states in which people and agents leave it.</summary>
public sealed class ExternalCaFileTests : IDisposable
{
    private static readonly TimeSpan s_second = TimeSpan.FromSeconds(1);

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-external").FullName;
    private readonly FakeTimeProvider _time = new();
    private readonly ExternalIssuer _company;
    private readonly string _pem;

    public ExternalCaFileTests()
    {
        _company = new ExternalIssuer(_directory);
        _pem = File.ReadAllText(_company.CaFile) + "\n";
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("empty", true)]
    [InlineData("white space in UTF-16", true)]
    [InlineData("commented out", true)]
    [InlineData("commented out below a title", true)]
    [InlineData("deleted", true)]
    [InlineData("half commented out", false)]
    [InlineData("commented out before a torn one", false)]
    [InlineData("torn", false)]
    [InlineData("an error page", false)]
    [InlineData("zeros", false)]
    [InlineData("binary", false)]
    [InlineData("a folder", false)]
    public void Only_a_file_that_stays_blank_or_missing_withdraws_the_last_CA(string state, bool withdraws)
    {
        var file = new ExternalCaFile(_company.CaFile, _time);
        Leave(state);

        Assert.Single(file.Read());
        _time.Advance(9 * s_second);
        Assert.Single(file.Read());
        _time.Advance(s_second);

        Assert.Equal((withdraws ? 0 : 1, withdraws, state == "deleted"), (file.Read().Count, file.Error is null, file.IsDeleted));
        Assert.Equal(withdraws && state != "deleted", Record.Exception(() => new ExternalCaFile(_company.CaFile, _time)) is null);
    }

    [Fact]
    public void The_ten_seconds_begin_anew_after_any_content_and_damage_brings_back_no_CA()
    {
        var file = new ExternalCaFile(_company.CaFile, _time);
        int After(string state, int seconds)
        {
            Leave(state);
            file.Read();
            _time.Advance(seconds * s_second);
            return file.Read().Count;
        }

        Assert.Equal([1, 1, 1, 1, 1, 0, 0, 1], [After("empty", 9), After("whole", 9), After("deleted", 9), After("torn", 9),
            After("empty", 5), After("deleted", 5), After("torn", 60), After("whole", 0)]);
    }

    [Theory]
    [InlineData("DER", "openssl x509 -inform DER -in")]
    [InlineData("PKCS #7 in DER", "openssl pkcs7 -inform DER -print_certs -in")]
    [InlineData("PKCS #7 in PEM", "openssl pkcs7 -print_certs -in")]
    public void An_appended_CA_in_another_format_is_named_with_its_conversion(string format, string command)
    {
        var file = new ExternalCaFile(_company.CaFile, _time);
        X509Certificate2 other = new ExternalIssuer(_directory, "other").Certificate;
        byte[] bag = new X509Certificate2Collection(other).Export(X509ContentType.Pkcs7)!;
        Assert.Null(file.UnreadPart);

        File.WriteAllText(_company.CaFile, _pem);
        File.AppendAllBytes(_company.CaFile, format switch
        {
            "DER" => other.RawData,
            "PKCS #7 in DER" => bag,
            _ => PemEncoding.WriteUtf8("PKCS7"u8, bag),
        });

        Assert.Equal("CN=company", Assert.Single(file.Read()).Subject);
        Assert.Contains(command, file.UnreadPart);
    }

    private void Leave(string state)
    {
        File.Delete(_company.CaFile);
        if (state == "a folder")
        {
            Directory.CreateDirectory(_company.CaFile);
        }
        else if (state != "deleted")
        {
            File.WriteAllBytes(_company.CaFile, state switch
            {
                "white space in UTF-16" => Encoding.Unicode.GetBytes("\uFEFF \r\n"),
                "zeros" => new byte[_pem.Length],
                "binary" => _company.Certificate.RawData,
                _ => Encoding.ASCII.GetBytes(TextOf(state)),
            });
        }
    }

    private string TextOf(string state) => state switch
    {
        "empty" => "",
        "commented out" => string.Concat(_pem.Split('\n').Select(line => $"# {line}\n")),
        "commented out below a title" => $"Company CA\n{TextOf("commented out")}",
        "commented out before a torn one" => $"{TextOf("commented out")}-----BEGIN CERT",
        "half commented out" => $"#{_pem}",
        "torn" => _pem[..100],
        "an error page" => "502 Bad Gateway\n",
        _ => _pem,
    };
}
