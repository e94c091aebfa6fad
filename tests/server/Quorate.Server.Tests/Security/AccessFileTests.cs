using System.Buffers.Text;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Quorate.Auth.Errors;
using Quorate.Auth.Tokens;
using Quorate.Http.Tls;
using Quorate.Protocol.Transport.Issuing;
using Quorate.Server.Hosting.Certificates;

namespace Quorate.Server.Tests.Security;

/// <summary>
/// No file that grants or limits access admits more than its readable content allows, unless the member warns. An intact file has
/// two parts, one about the caller "a" and one about "b". A revocation list refuses them, and the other files admit them.
/// </summary>
[LinuxOnly]
public sealed class AccessFileTests : IDisposable
{
    private const string NoStart = "no start";
    private const string Unreadable = "nobody; refuses every";
    private const string Earlier = "a b; still trusts all earlier CAs";

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-access").FullName;
    private readonly TestAuthority _first;
    private readonly TestAuthority _second;
    private readonly Dictionary<string, X509Certificate2> _callers = [];

    public AccessFileTests()
    {
        (_first, _second) = (new TestAuthority(_directory, "first"), new TestAuthority(_directory, "second"));
        (_callers["a"], _callers["b"]) = (_first.Sign("a"), _second.Sign("b"));
    }

    private string Tested => Path.Combine(_directory, "tested");

    private string Bundle => ToPem(_first) + ToPem(_second);

    public void Dispose()
    {
        _first.Dispose();
        _second.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    /// <param name="atStart">Who is admitted, and after a semicolon a part of the warning.</param>
    /// <param name="onReload">The same if the file replaces one that admits both; null if only a start reads it.</param>
    [Theory]
    [InlineData("CAs", "intact", "a b", "a b")]
    [InlineData("CAs", "empty", NoStart, Earlier)]
    [InlineData("CAs", "cut short", "a; does not trust every CA", Earlier)]
    [InlineData("CAs", "a key", NoStart, Earlier)]
    [InlineData("CAs", "after a key", "a b", "a b")]
    [InlineData("CAs", "first part damaged", "b; does not trust every CA", Earlier)]
    [InlineData("CAs", "with comments", "a b", "a b")]
    [InlineData("CAs", "first part commented out", "b", "b")]
    [InlineData("CAs", "second part commented out", "a", "a")]
    [InlineData("CAs", "first line commented out", "b; does not trust every CA", Earlier)]
    [InlineData("CAs", "all commented out", NoStart, Earlier)]
    [InlineData("PEM lists", "intact", "nobody", "nobody")]
    [InlineData("PEM lists", "first part", "b", "b")]
    [InlineData("PEM lists", "empty", Unreadable, Unreadable)]
    [InlineData("PEM lists", "cut short", Unreadable, Unreadable)]
    [InlineData("PEM lists", "cut in the second part's first line", Unreadable, Unreadable)]
    [InlineData("PEM lists", "a key", Unreadable, Unreadable)]
    [InlineData("PEM lists", "a certificate", Unreadable, Unreadable)]
    [InlineData("PEM lists", "after a certificate", "nobody", "nobody")]
    [InlineData("PEM lists", "first part damaged", Unreadable, Unreadable)]
    [InlineData("PEM lists", "between lines of dashes", "nobody", "nobody")]
    [InlineData("PEM lists", "before a cut certificate", "nobody", "nobody")]
    [InlineData("PEM lists", "with comments", "nobody", "nobody")]
    [InlineData("PEM lists", "first part commented out", "a", "a")]
    [InlineData("PEM lists", "first line commented out", Unreadable, Unreadable)]
    [InlineData("PEM lists", "all commented out", Unreadable, Unreadable)]
    [InlineData("DER lists", "intact", "nobody", "nobody")]
    [InlineData("DER lists", "first part", "b", "b")]
    [InlineData("DER lists", "first part and a line break", "b", "b")]
    [InlineData("DER lists", "cut short", Unreadable, Unreadable)]
    [InlineData("DER lists", "a certificate in DER", Unreadable, Unreadable)]
    [InlineData("DER and PEM list", "intact", "nobody", "nobody")]
    [InlineData("PEM and DER list", "intact", Unreadable, Unreadable)]
    [InlineData("cluster secret", "intact", "a b", "a b")]
    [InlineData("cluster secret", "empty", NoStart, Earlier)]
    [InlineData("cluster secret", "cut short", NoStart, Earlier)]
    [InlineData("cluster secret", "a certificate", NoStart, Earlier)]
    [InlineData("cluster secret", "twice", NoStart, Earlier)]
    [InlineData("cluster secret", "first part damaged", NoStart, Earlier)]
    [InlineData("cluster secret", "with comments", "a b", "a b")]
    [InlineData("cluster secret", "first part commented out", "b", "b")]
    [InlineData("HS256 secret", "intact", "a", null)]
    [InlineData("HS256 secret", "empty", NoStart, null)]
    [InlineData("HS256 secret", "a line break", NoStart, null)]
    [InlineData("HS256 secret", "an empty line from Windows", NoStart, null)]
    [InlineData("HS256 secret", "a certificate", NoStart, null)]
    [InlineData("HS256 secret", "a directory", NoStart, null)]
    [InlineData("HS256 secret", "cut short", "nobody", null)]
    [InlineData("HS256 secret", "a key", "nobody", null)]
    [InlineData("ES256 public keys", "first part", "a", null)]
    [InlineData("ES256 public keys", "intact", NoStart, null)]
    [InlineData("ES256 public keys", "empty", NoStart, null)]
    [InlineData("ES256 public keys", "cut short", "a", null)]
    [InlineData("ES256 public keys", "a certificate in DER", NoStart, null)]
    [InlineData("ES256 public keys", "first part commented out", "b", null)]
    [InlineData("ES256 public keys", "all commented out", NoStart, null)]
    public void A_file_admits_only_what_can_be_read_in_it_or_the_member_warns(string kind, string form, string atStart,
        string? onReload)
    {
        (string first, string second, string intact) = Create(kind);
        if (onReload is not null)
        {
            Write(kind.Contains("list", StringComparison.Ordinal) ? ToList(_first, _first.Sign("other"), "DER") : intact);
            Func<string> judge = Start(kind);
            Assert.Equal("a b", judge());
            Write(Alter(form, first, second, intact));
            AssertOutcome(onReload, judge());
        }

        Write(Alter(form, first, second, intact));
        AssertOutcome(atStart, Start(kind)());
    }

    [Theory]
    [InlineData("")]
    [InlineData("empty")]
    public void An_empty_public_key_is_merely_absent(string name)
    {
        Write(_callers["a"].GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem());
        string path = name.Length == 0 ? "" : Path.Combine(_directory, name);
        File.WriteAllText(Path.Combine(_directory, "empty"), "");

        var tokens = new JwtTokens(TimeProvider.System, $"jwt,sign-method=ES256,pub-key={path},priv-key={Tested}");

        Assert.Equal(("root", 1UL), tokens.Resolve(tokens.Assign("root", "", 0, 1), 1));
    }

    private static string ToPem(TestAuthority authority) => authority.Certificate.ExportCertificatePem() + "\n";

    private static string ToList(TestAuthority authority, X509Certificate2 revoked, string format)
    {
        var builder = new CertificateRevocationListBuilder();
        builder.AddEntry(revoked);
        byte[] list = builder.Build(authority.Certificate, 1, DateTimeOffset.UtcNow.AddDays(1), HashAlgorithmName.SHA256);
        return format == "DER" ? Encoding.Latin1.GetString(list) : PemEncoding.WriteString("X509 CRL", list) + "\n";
    }

    private static string CommentOut(string text) => $"# {text.TrimEnd().Replace("\n", "\n# ")}\n";

    private static string Describe(IEnumerable<string> admitted, params string[] warnings) =>
        string.Join("; ", warnings.Prepend(string.Join(' ', admitted.DefaultIfEmpty("nobody"))));

    private void AssertOutcome(string expected, string actual)
    {
        if (expected.Split("; ") is [var admitted, var warning])
        {
            Assert.StartsWith($"{admitted}; ", actual);
            Assert.Contains(warning, actual);
            Assert.Contains(Tested, actual);
        }
        else
        {
            Assert.Equal(expected, actual);
        }
    }

    /// <summary>Returns the two parts and the whole file, with a character for each byte.</summary>
    private (string First, string Second, string Intact) Create(string kind)
    {
        (X509Certificate2 a, X509Certificate2 b) = (_callers["a"], _callers["b"]);
        (string first, string second) = kind switch
        {
            "CAs" or "cluster secret" => (ToPem(_first), ToPem(_second)),
            "PEM lists" => (ToList(_first, a, "PEM"), ToList(_second, b, "PEM")),
            "DER lists" => (ToList(_first, a, "DER"), ToList(_second, b, "DER")),
            "DER and PEM list" => (ToList(_first, a, "DER"), ToList(_second, b, "PEM")),
            "PEM and DER list" => (ToList(_first, a, "PEM"), ToList(_second, b, "DER")),
            "HS256 secret" => (a.GetCertHashString(HashAlgorithmName.SHA512), ""),
            _ => (a.GetECDsaPublicKey()!.ExportSubjectPublicKeyInfoPem() + "\n",
                b.GetECDsaPublicKey()!.ExportSubjectPublicKeyInfoPem() + "\n"),
        };
        return (first, second, kind != "cluster secret" ? first + second : ClusterSecret
            .Create(DateTimeOffset.UtcNow, TimeSpan.FromDays(30), [], [_first.Certificate, _second.Certificate]).Export());
    }

    /// <summary>Returns null for a directory.</summary>
    private string? Alter(string form, string first, string second, string intact) => form switch
    {
        "intact" => intact,
        "empty" => "",
        "a line break" => "\n",
        "an empty line from Windows" => "\u00ff\u00fe\r\0\n\0",
        "between lines of dashes" => $"---Root CRL---\n{intact}---\n",
        "before a cut certificate" => intact + ToPem(_first)[..100],
        "a directory" => null,
        "cut short" => intact[..^60],
        "cut in the second part's first line" => first + second[..12],
        "twice" => intact + intact,
        "first part" => first,
        "first part and a line break" => $"{first}\n",
        "a key" => File.ReadAllText($"{_directory}/a.key"),
        "a certificate" => ToPem(_first),
        "a certificate in DER" => Encoding.Latin1.GetString(_first.Certificate.RawData),
        "after a key" => $"{File.ReadAllText($"{_directory}/a.key")}\n{intact}",
        "after a certificate" => ToPem(_first) + intact,
        "first part damaged" => intact.Replace(first, first.Remove(40, 1)),
        "with comments" => $"# Each part begins with -----BEGIN CERTIFICATE-----\n{intact}  # or -----BEGIN X509 CRL-----",
        "first part commented out" => intact.Replace(first, CommentOut(first)),
        "second part commented out" => intact.Replace(second, CommentOut(second)),
        "first line commented out" => $"# {intact}",
        "all commented out" => CommentOut(intact),
        _ => throw new ArgumentException(form, nameof(form)),
    };

    private void Write(string? content)
    {
        if (content is null)
        {
            Directory.CreateDirectory(Tested);
        }
        else
        {
            File.WriteAllBytes(Tested, Encoding.Latin1.GetBytes(content));
        }
    }

    /// <summary>Opens the file as a member does. Returns a function that tells who is admitted now, and the warnings.</summary>
    private Func<string> Start(string kind)
    {
        try
        {
            return kind is ['H' or 'E', 'S', ..] ? StartTokens(kind[..5]) : StartTls(kind);
        }
        catch (Exception error) when (error is IOException or AuthException)
        {
            return () => NoStart;
        }
    }

    private Func<string> StartTls(string kind)
    {
        File.WriteAllText($"{_directory}/bundle", Bundle);
        var tls = new TlsFiles
        {
            Issued = kind != "cluster secret" ? null : new RenewingCertificate(ClusterSecret.Open(Tested),
                secret => secret.Clients, () => new Identity("m", null), TimeSpan.FromDays(3), TimeProvider.System),
            CertFile = $"{_directory}/b.crt",
            KeyFile = $"{_directory}/b.key",
            TrustedCaFile = kind is "CAs" or "cluster secret" ? Tested : $"{_directory}/bundle",
            CrlFile = kind is "CAs" or "cluster secret" ? "" : Tested,
        };
        tls.Check();
        var inspector = TlsCertificateInspector.OfServer("server", tls);
        return () => Describe(_callers.Keys.Where(name => tls.GetClientValidationError([_callers[name]], null, out _) is null),
            inspector.Inspect(DateTimeOffset.UtcNow).Problems);
    }

    private Func<string> StartTokens(string method)
    {
        var tokens = new JwtTokens(TimeProvider.System,
            $"jwt,sign-method={method},{(method == "HS256" ? "priv-key" : "pub-key")}={Tested}");
        string signed = string.Join('.', ((string[])[$$"""{"alg":"{{method}}"}""", """{"username":"root","revision":1}"""])
            .Select(part => Base64Url.EncodeToString(Encoding.ASCII.GetBytes(part))));
        return () => Describe(_callers.Keys.Where(name => tokens.Resolve($"{signed}.{Sign(_callers[name])}", 1) is not null));

        string Sign(X509Certificate2 caller) => Base64Url.EncodeToString(method == "HS256"
            ? HMACSHA256.HashData(Encoding.ASCII.GetBytes(caller.GetCertHashString(HashAlgorithmName.SHA512)),
                Encoding.ASCII.GetBytes(signed))
            : caller.GetECDsaPrivateKey()!.SignData(Encoding.ASCII.GetBytes(signed), HashAlgorithmName.SHA256));
    }
}
