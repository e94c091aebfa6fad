using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>Searches for the private keys of cluster secrets, as PEM text, as raw bytes and in hexadecimal.</summary>
internal sealed class CaKeys
{
    private readonly List<byte[]> _patterns = [];

    public void AddFrom(string secret)
    {
        MatchCollection blocks = Regex.Matches(File.ReadAllText(secret), "-+BEGIN PRIVATE KEY-+\n[^-]+-+END PRIVATE KEY-+");
        Assert.Equal(2, blocks.Count);
        foreach (Match block in blocks)
        {
            using var key = ECDsa.Create();
            key.ImportFromPem(block.Value);
            byte[] raw = key.ExportParameters(includePrivateParameters: true).D!;

            // A single line is also found where line breaks were escaped. This one has most of the private number.
            string[] texts = [block.Value.Split('\n')[2], Convert.ToHexString(raw), Convert.ToHexStringLower(raw)];
            _patterns.AddRange([raw, .. texts.Select(Encoding.ASCII.GetBytes)]);
        }
    }

    public bool AreIn(byte[] content) => _patterns.Exists(pattern => content.AsSpan().IndexOf(pattern) >= 0);

    /// <summary>Returns the names of the files below a folder that contain a key. No member may have them locked.</summary>
    public string[] FindIn(string folder) => [.. Directory.GetFiles(folder, "*", SearchOption.AllDirectories)
        .Where(path => AreIn(File.ReadAllBytes(path))).Select(path => Path.GetRelativePath(folder, path)).Order()];
}
