using System.IO.Compression;
using System.Reflection;
using System.Security.Cryptography;

namespace Quorate.WebConsole;

/// <summary>A file of the console, which is part of the executable.</summary>
/// <param name="Plain">The uncompressed content.</param>
/// <param name="Tag">The ETag, a hash of the content (RFC 9110 §8.8.3).</param>
internal sealed record ConsoleAsset(byte[] Plain, string Tag, string ContentType)
{
    private const string Root = "console/";

    /// <summary>The bytes, compressed by gzip.</summary>
    public byte[] Packed => field ??= Pack(Plain);

    /// <summary>
    /// Returns the security headers for a file of the console. Their content security policy (CSP level 3) lets only the
    /// console's own files run, and lets them connect only to their own origin and to <paramref name="origins"/>.
    /// </summary>
    /// <param name="host">The Host header of the request. Some browsers do not count WebSockets as 'self'.</param>
    /// <param name="origins">Other origins to which this file may connect.</param>
    public static (string Name, string Value)[] SecurityHeaders(string host, bool isHttps, params string[] origins)
    {
        string scheme = isHttps ? "wss" : "ws";
        string socket = host.All(each => char.IsAsciiLetterOrDigit(each) || ".:-[]".Contains(each, StringComparison.Ordinal))
            ? $" {scheme}://{host}" : "";
        return
        [
            ("X-Content-Type-Options", "nosniff"),
            ("Referrer-Policy", "no-referrer"),
            ("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
                + "frame-src 'self'; frame-ancestors 'self'; base-uri 'none'; form-action 'none'; "
                + string.Join(' ', origins.Prepend($"connect-src 'self'{socket}"))),
        ];
    }

    /// <summary>The file of a path below /console/; null if there is none.</summary>
    public static ConsoleAsset? Read(string path, bool isReadOnly)
    {
        path = path.Length == 0 ? "index.html" : path;
        using Stream? resource = Assembly.GetExecutingAssembly().GetManifestResourceStream(Root + path);
        if (resource is null)
        {
            return null;
        }

        using var reader = new StreamReader(resource);
        string text = reader.ReadToEnd();
        string mode = isReadOnly ? "read-only" : "full";
        byte[] plain = System.Text.Encoding.UTF8.GetBytes(path == "index.html"
            ? text.Replace("content=\"static\"", $"content=\"{mode}\"", StringComparison.Ordinal) : text);
        return new ConsoleAsset(plain, $"\"{Convert.ToHexStringLower(SHA256.HashData(plain).AsSpan(0, 8))}\"", TypeOf(path));
    }

    private static byte[] Pack(byte[] plain)
    {
        using var packed = new MemoryStream();
        using (var gzip = new GZipStream(packed, CompressionLevel.SmallestSize))
        {
            gzip.Write(plain);
        }

        return packed.ToArray();
    }

    private static string TypeOf(string path) => Path.GetExtension(path) switch
    {
        ".html" => "text/html; charset=utf-8",
        ".css" => "text/css; charset=utf-8",
        ".js" => "text/javascript; charset=utf-8",
        ".svg" => "image/svg+xml",
        _ => "text/plain; charset=utf-8",
    };
}
