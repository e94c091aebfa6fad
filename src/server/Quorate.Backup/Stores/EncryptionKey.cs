using System.Security.Cryptography;
using System.Text;
using System.Text.Unicode;

namespace Quorate.Backup.Stores;

/// <summary>The secret of a key file, and what is derived from it. See docs/reference/backup-format.md.</summary>
internal sealed class EncryptionKey
{
    public const int IdLength = 8;

    private const int Shortest = 32;
    private const int LongestFile = 4096;

    private readonly byte[] _secret;

    /// <param name="content">The bytes of a key file.</param>
    /// <exception cref="BackupException">The content is too short or too long for a key.</exception>
    public EncryptionKey(ReadOnlySpan<byte> content, string path)
    {
        // If the key is text, ignore its white space and its encoding. Editors, shells and secret managers change both, and add a
        // final line break.
        byte[]? text = ReadText(content) is { } all
            ? Encoding.UTF8.GetBytes(string.Concat(all.Where(letter => !char.IsWhiteSpace(letter))))
            : null;
        if ((text?.Length ?? content.Length) < Shortest || content.Length > LongestFile)
        {
            throw BackupException.InvalidArgument($"{path} is not a valid key: a key file has {Shortest} to {LongestFile} "
                + "random bytes or characters. Make one with `openssl rand -hex 32`");
        }

        _secret = text ?? content.TrimEnd("\r\n"u8).ToArray();
        Path = path;
        Id = HKDF.DeriveKey(HashAlgorithmName.SHA256, _secret, IdLength, salt: [], "quorate key id"u8.ToArray());
    }

    public string Path { get; }

    /// <summary>An identifier that distinguishes keys without revealing anything about their secrets.</summary>
    public byte[] Id { get; }

    /// <exception cref="BackupException">The file cannot be read, or is no key.</exception>
    public static EncryptionKey Read(string path)
    {
        try
        {
            using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
            var content = new byte[LongestFile + 1];
            return new EncryptionKey(content.AsSpan(0, file.ReadAtLeast(content, content.Length, false)), path);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw BackupException.InvalidArgument($"cannot read the key file {path}: {error.Message}");
        }
    }

    /// <summary>
    /// Derives the AES key of one file from the secret, the file's salt and its name. Because of the name, a file cannot be
    /// decrypted under another name, so no file can stand in for another.
    /// </summary>
    public byte[] ForFile(ReadOnlySpan<byte> salt, string name) =>
        HKDF.DeriveKey(HashAlgorithmName.SHA256, _secret, 32, salt.ToArray(), Encoding.UTF8.GetBytes($"quorate file {name}"));

    /// <summary>
    /// Decodes a key file as text; returns null if it is binary. UTF-16 is accepted only if it has just ASCII characters, because
    /// most random bytes are valid UTF-16.
    /// </summary>
    private static string? ReadText(ReadOnlySpan<byte> content)
    {
        string? text = content switch
        {
            [0xff, 0xfe, .. var rest] => IfAscii(Encoding.Unicode.GetString(rest)),
            [0xfe, 0xff, .. var rest] => IfAscii(Encoding.BigEndianUnicode.GetString(rest)),
            _ => Utf8.IsValid(content) ? Encoding.UTF8.GetString(content).TrimStart('\ufeff') : null,
        };
        return text is null || text.Any(letter => char.IsControl(letter) && !char.IsWhiteSpace(letter)) ? null : text;

        static string? IfAscii(string text) => Ascii.IsValid(text) ? text : null;
    }
}
