using System.IO.Compression;
using System.Reflection;
using System.Security.Cryptography;

namespace Quorate.Server.Browser;

/// <summary>A file of the console, which is part of the executable.</summary>
/// <param name="Plain">The bytes as they are.</param>
/// <param name="Packed">The same, compressed by gzip.</param>
/// <param name="Tag">Changes with the content (RFC 9110 §8.8.3).</param>
internal sealed record ConsoleFile(byte[] Plain, byte[] Packed, string Tag, string ContentType)
{
    private const string Root = "console/";

    /// <summary>The file of a path below /console/; null if there is none.</summary>
    /// <param name="edit">Changes the text of a page; null to leave the file as it is.</param>
    public static ConsoleFile? Read(string path, Func<string, string>? edit)
    {
        using Stream? resource = Assembly.GetExecutingAssembly().GetManifestResourceStream(Root + path);
        if (resource is null)
        {
            return null;
        }

        using var reader = new StreamReader(resource);
        string text = reader.ReadToEnd();
        byte[] plain = System.Text.Encoding.UTF8.GetBytes(edit?.Invoke(text) ?? text);
        return new ConsoleFile(plain, Pack(plain), $"\"{Convert.ToHexStringLower(SHA256.HashData(plain).AsSpan(0, 8))}\"",
            TypeOf(path));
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
