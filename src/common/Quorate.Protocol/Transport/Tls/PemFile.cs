using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Quorate.Protocol.Transport.Tls;

/// <summary>
/// Reads TLS files. An unreadable file causes an <see cref="IOException"/>, one with the wrong content a
/// <see cref="PemException"/>. The messages name the file. Where Go has the same error, they begin with its text, for which
/// operators search.
/// </summary>
internal static class PemFile
{
    private const string Begin = "-----BEGIN ";
    private const string Dashes = "-----";
    private const string CertificateLabel = "CERTIFICATE";
    private const string KeyEnding = "PRIVATE KEY";
    private const string ListEnding = "CRL";
    private const int MaxPathLength = 1024;
    private const int MaxBytes = 64 << 20;

    public static byte[] Read(string path) => Read(path, out _);

    /// <param name="isPipe">Whether the file can be read only once.</param>
    public static byte[] Read(string path, out bool isPipe)
    {
        // The "path" is probably a file's content. Refuse it here, because the usual errors would quote it, and it may be a
        // private key.
        if (path.Length > MaxPathLength || path.Contains(Begin, StringComparison.Ordinal))
        {
            throw new IOException("expected the path of a file, but got its content");
        }

        try
        {
            using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete, 0);
            using var content = new MemoryStream();
            isPipe = !file.CanSeek;
            Span<byte> buffer = stackalloc byte[8192];
            while (file.Read(buffer) is > 0 and int count)
            {
                content.Write(content.Length + count <= MaxBytes ? buffer[..count]
                    : throw new IOException($"{path} is larger than {MaxBytes >> 20} MiB"));
            }

            return content.ToArray();
        }
        catch (Exception error) when (error is FileNotFoundException or DirectoryNotFoundException)
        {
            throw new IOException($"open {path}: no such file or directory", error);
        }
        catch (UnauthorizedAccessException error)
        {
            throw new IOException($"open {path}: {(Directory.Exists(path) ? "is a directory" : "permission denied")}", error);
        }
    }

    /// <summary>Returns all certificates of a file, in order. There is at least one.</summary>
    public static X509Certificate2Collection Certificates(string path, byte[] content)
    {
        string text = DecodeBundle(content);
        var found = new X509Certificate2Collection();
        try
        {
            found.ImportFromPem(text);
        }
        catch (CryptographicException error)
        {
            throw new PemException($"x509: malformed certificate ({path}: {error.Message})", error);
        }

        return found.Count > 0 ? found : throw new PemException($"{WithoutCertificate(Labels(text))} ({path})");
    }

    /// <summary>
    /// Returns the certificates of a file of CAs, and whether it has further ones that are damaged. As in etcd, a block with
    /// OpenSSL's label for CAs counts too, unless it carries trust settings, which this code would not honour.
    /// </summary>
    public static (X509Certificate2Collection Found, bool HasDamage) Authorities(string path, byte[] content)
    {
        string text = DecodeBundle(content);
        var all = new X509Certificate2Collection();
        for (ReadOnlySpan<char> rest = text; PemEncoding.TryFind(rest, out PemFields found); rest = rest[found.Location.End..])
        {
            byte[] data = Convert.FromBase64String(rest[found.Base64Data].ToString());
            if (AsnDecoder.TryReadEncodedValue(data, AsnEncodingRules.BER, out _, out _, out _, out int length)
                && (rest[found.Label] is CertificateLabel
                    || (rest[found.Label] is $"TRUSTED {CertificateLabel}" && length == data.Length)))
            {
                AddIfSound(all, data);
            }
        }

        all = all.Count > 0 ? all : Certificates(path, content);

        // Each certificate has its label twice, and a damaged one at least once.
        return (all, text.AsSpan().Count($"{CertificateLabel}---") > 2 * all.Count);
    }

    /// <summary>Returns the certificates of a file of CAs, and throws unless all of them can be read.</summary>
    public static X509Certificate2Collection AllAuthorities(string path, byte[] content)
    {
        (X509Certificate2Collection found, bool hasDamage) = Authorities(path, content);
        if (hasDamage)
        {
            throw new PemException($"{path} has a certificate that is damaged, has trust settings, or stands between brackets or "
                + "quotes. Each must begin and end on a line of its own");
        }

        CheckComplete(path, content);
        return found;
    }

    /// <summary>Returns the revocation lists in PEM text, and skips blocks of other kinds. There may be none.</summary>
    /// <exception cref="PemException">A list is damaged or cut short, so its certificates would not be refused.</exception>
    public static List<byte[]> RevocationLists(string path, byte[] content)
    {
        string text = DecodeBundle(content);
        List<byte[]> lists = [];
        for (ReadOnlySpan<char> rest = text; PemEncoding.TryFind(rest, out PemFields found); rest = rest[found.Location.End..])
        {
            if (rest[found.Label].EndsWith(ListEnding, StringComparison.Ordinal))
            {
                lists.Add(Convert.FromBase64String(rest[found.Base64Data].ToString()));
            }
        }

        // Each whole list has two boundaries. No text has these control characters, but a list in DER does.
        int boundaries = text.Split('\n').Count(IsListBoundary);
        return boundaries > 2 * lists.Count || text.AsSpan().ContainsAnyInRange('\x01', '\x08')
            ? throw new PemException($"{path} has a part that is damaged, or is no revocation list") : lists;
    }

    /// <summary>
    /// Throws if a file ends within a PEM block, as one that is still being written does. Parsing would silently drop that
    /// certificate.
    /// </summary>
    public static void CheckComplete(string path, byte[] content)
    {
        ReadOnlySpan<char> rest = DecodeBundle(content);
        while (PemEncoding.TryFind(rest, out PemFields found))
        {
            rest = rest[found.Location.End..];
        }

        if (rest.Contains(Begin, StringComparison.Ordinal) || (rest.Trim() is [_, ..] tail && Begin.AsSpan().StartsWith(tail)))
        {
            throw new PemException($"{path} ends within a PEM block");
        }
    }

    /// <summary>Returns the private keys of a file as PEM text.</summary>
    public static string Key(string path, byte[] content)
    {
        string text = DecodeBundle(content);
        IReadOnlyList<string> labels = Labels(text);
        string? key = labels.FirstOrDefault(label => label.EndsWith(KeyEnding, StringComparison.Ordinal));
        if (key is null)
        {
            throw new PemException($"{WithoutKey(labels)} ({path})");
        }

        // Encrypted keys have one of two formats: RFC 7468 §11, or the older one of RFC 1421 §4.6.1.1.
        if (key == $"ENCRYPTED {KeyEnding}" || text.Contains("Proc-Type: 4,ENCRYPTED", StringComparison.Ordinal))
        {
            throw new PemException($"tls: failed to parse private key: it is encrypted ({path}); "
                + $"\"openssl pkey -in {path} -out NEW\" writes it without its passphrase");
        }

        return key != $"OPENSSH {KeyEnding}" ? Relabel(text)
            : throw new PemException($"tls: failed to parse private key: it is a key for SSH, not for TLS ({path})");
    }

    /// <summary>Returns the content of the first PEM block with the given label; null if there is none.</summary>
    public static byte[]? Block(string text, string label)
    {
        for (ReadOnlySpan<char> rest = text; PemEncoding.TryFind(rest, out PemFields found); rest = rest[found.Location.End..])
        {
            if (rest[found.Label].SequenceEqual(label))
            {
                return Convert.FromBase64String(rest[found.Base64Data].ToString());
            }
        }

        return null;
    }

    /// <summary>
    /// Returns the private keys with the PEM labels that match their content. Go ignores the label, so some tools write a wrong
    /// one unnoticed, but .NET relies on it.
    /// </summary>
    private static string Relabel(string text)
    {
        var keys = new StringBuilder();
        for (ReadOnlySpan<char> rest = text; PemEncoding.TryFind(rest, out PemFields found); rest = rest[found.Location.End..])
        {
            if (rest[found.Label].EndsWith(KeyEnding, StringComparison.Ordinal))
            {
                byte[] key = Convert.FromBase64String(rest[found.Base64Data].ToString());
                keys.AppendLine(PemEncoding.WriteString(LabelOf(key), key));
            }
        }

        return keys.ToString();
    }

    /// <summary>
    /// Returns the PEM label for a key's format. PKCS #1, SEC 1 and PKCS #8 differ in the type of the field after the version.
    /// </summary>
    private static string LabelOf(byte[] key)
    {
        try
        {
            AsnReader fields = new AsnReader(key, AsnEncodingRules.BER).ReadSequence();
            fields.ReadEncodedValue();
            return (UniversalTagNumber)fields.PeekTag().TagValue switch
            {
                UniversalTagNumber.Integer => $"RSA {KeyEnding}",
                UniversalTagNumber.OctetString => $"EC {KeyEnding}",
                _ => KeyEnding,
            };
        }
        catch (AsnContentException)
        {
            // The key is malformed. Any label will do, because importing the key will report the error.
            return KeyEnding;
        }
    }

    /// <summary>
    /// Decodes a file as Latin-1, unless a byte order mark names another encoding. Windows editors and shells may write UTF-16
    /// with such a mark.
    /// </summary>
    public static string Decode(byte[] content)
    {
        using var reader = new StreamReader(new MemoryStream(content), Encoding.Latin1, detectEncodingFromByteOrderMarks: true);
        return reader.ReadToEnd();
    }

    /// <summary>
    /// Decodes a file to which others may have been appended, each in its own encoding. PEM is ASCII, so it suffices to drop
    /// their byte order marks and the zero bytes of UTF-16, and to supply a missing final line break. Lines that begin with # are
    /// dropped too, so that a block which is commented out counts neither as content nor as damage.
    /// </summary>
    public static string DecodeBundle(byte[] content) => string.Join('\n', Decode(content).Replace("\0", "")
        .Replace('\uFEFF', '\n').Replace("\u00EF\u00BB\u00BF", "\n").Replace("\u00FF\u00FE", "\n").Replace("\u00FE\u00FF", "\n")
        .Replace("----------BEGIN", "-----\n-----BEGIN")
        .Split('\n', '\r').Where(line => line.AsSpan().TrimStart() is not ['#', ..]));

    /// <summary>Whether a line begins or ends a revocation list, even if it is damaged or cut short.</summary>
    private static bool IsListBoundary(string line) => line.Contains(ListEnding, StringComparison.Ordinal)
        ? line.Contains("-BEGIN ", StringComparison.Ordinal) || line.Contains("-END ", StringComparison.Ordinal)
        : line.Length > Dashes.Length && $"{Begin}X509 {ListEnding}".StartsWith(line, StringComparison.Ordinal);

    private static void AddIfSound(X509Certificate2Collection all, byte[] data)
    {
        try
        {
            all.ImportFromPem(PemEncoding.WriteString(CertificateLabel, data));
        }
        catch (CryptographicException)
        {
            // The caller notices the damage by counting the labels.
        }
    }

    /// <summary>Returns the labels of all PEM blocks in a text.</summary>
    private static List<string> Labels(string text)
    {
        List<string> labels = [];
        for (int start = 0; (start = text.IndexOf(Begin, start, StringComparison.Ordinal)) >= 0;)
        {
            start += Begin.Length;
            int end = text.IndexOf(Dashes, start, StringComparison.Ordinal);
            if (end > start && text.AsSpan(start, end - start).IndexOfAny('\r', '\n') < 0)
            {
                labels.Add(text[start..end]);
            }
        }

        return labels;
    }

    private static string WithoutCertificate(IReadOnlyList<string> labels)
    {
        if (labels.Count == 0)
        {
            return "tls: failed to find any PEM data in certificate input";
        }

        if (labels.Any(label => label.EndsWith(KeyEnding, StringComparison.Ordinal)))
        {
            return "tls: failed to find certificate PEM data in certificate input, but did find a private key; "
                + "PEM inputs may have been switched";
        }

        if (labels.Contains(CertificateLabel))
        {
            return "tls: failed to find any PEM data in certificate input, because each certificate is damaged, or stands "
                + "between brackets or quotes";
        }

        return $"tls: failed to find \"{CertificateLabel}\" PEM block in certificate input {Skipped(labels)}";
    }

    private static string WithoutKey(IReadOnlyList<string> labels)
    {
        if (labels.Count == 0)
        {
            return "tls: failed to find any PEM data in key input";
        }

        return labels.All(label => label == CertificateLabel)
            ? "tls: found a certificate rather than a key in the PEM for the private key"
            : $"tls: failed to find PEM block with type ending in \"{KeyEnding}\" in key input {Skipped(labels)}";
    }

    private static string Skipped(IReadOnlyList<string> labels) =>
        $"after skipping PEM blocks of the following types: [{string.Join(' ', labels)}]";
}
