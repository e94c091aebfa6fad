using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Protocol.Transport.Issuing;

/// <summary>
/// The format of cluster secrets and profiles: lines of "name: value", each of which may be followed by PEM blocks. Other tools
/// skip these lines as explanatory text (RFC 7468 §5.2). Writers put a key last, so a truncated file is always invalid. Errors
/// never quote the content.
/// </summary>
internal sealed class SectionedPemFile
{
    private const string Format = "format";

    private readonly Dictionary<string, StringBuilder> _sections = [];
    private readonly string _path;
    private readonly string _kind;

    /// <param name="kind">"cluster secret" or "profile".</param>
    /// <exception cref="PemException">The file is of another kind, or has a section twice.</exception>
    public SectionedPemFile(string path, byte[] content, string kind)
    {
        (_path, _kind) = (path, kind);
        StringBuilder? section = null;
        bool hasDuplicate = false;
        foreach (string line in PemFile.Decode(content).Split('\n', '\r').Select(each => each.Trim()))
        {
            if (line is ['#', ..])
            {
                continue;
            }

            // A section starts only where the colon is followed by white space or nothing. So a line such as "host:2379"
            // continues the previous section.
            if (line.Split(':', 2) is [var name, var value] && value is "" or [' ' or '\t', ..])
            {
                hasDuplicate |= !_sections.TryAdd(name.TrimEnd(), section = new StringBuilder(value));
            }
            else
            {
                section?.Append('\n').Append(line);
            }
        }

        if (Text(Format) != FormatOf(kind))
        {
            throw Invalid($"it lacks the line \"{Format}: {FormatOf(kind)}\"");
        }

        if (hasDuplicate)
        {
            throw Invalid("a section appears twice, as if one file had been appended to another");
        }
    }

    /// <summary>Returns the text of a file. Empty sections are left out.</summary>
    public static string Write(string kind, string comment, IEnumerable<(string Name, string Value)> sections) =>
        $"# {comment}\n{Format}: {FormatOf(kind)}\n" + string.Concat(sections.Where(each => each.Value.Length > 0)
            .Select(each => $"{each.Name}:{(each.Value.StartsWith('-') ? '\n' : ' ')}{each.Value.TrimEnd()}\n"));

    /// <summary>Returns the text of a section without surrounding white space; empty if the section is missing.</summary>
    public string Text(string name) => _sections.GetValueOrDefault(name)?.ToString().Trim() ?? "";

    public X509Certificate2Collection Certificates(string name, bool isOptional = false)
    {
        if (isOptional && !_sections.ContainsKey(name))
        {
            return [];
        }

        try
        {
            var found = new X509Certificate2Collection();
            found.ImportFromPem(Text(name));
            return found.Count > 0 && found.Count == Text(name).Split("-----BEGIN ").Length - 1 ? found : throw Damaged(name);
        }
        catch (CryptographicException)
        {
            throw Damaged(name);
        }
    }

    /// <summary>Reads the certificates of a section, and their key from the section NAME-key.</summary>
    public CertificateWithKey CertificateWithKey(string name)
    {
        var credential = new CertificateWithKey(Certificates(name), Text($"{name}-key") + "\n");
        try
        {
            using var key = ECDsa.Create();
            key.ImportFromPem(credential.Key);
            X509Certificate2.CreateFromPem(credential.Certificate.ExportCertificatePem(), credential.Key).Dispose();
            return credential;
        }
        catch (Exception error) when (error is CryptographicException or ArgumentException)
        {
            throw Damaged($"{name}-key");
        }
    }

    public PemException Damaged(string name) => Invalid($"its section \"{name}\" is missing, incomplete or damaged");

    private static string FormatOf(string kind) => $"quorate {kind} 1";

    private PemException Invalid(string reason) => new($"{_path} is not a valid {_kind}: {reason}");
}
