using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Quorate.Backup.Stores;

/// <summary>
/// The format of an encrypted file: a header, then chunks in AES-256-GCM. A chunk's nonce holds its number and whether it is
/// the last one (the STREAM construction), so chunks cannot be moved or left out. See docs/reference/backup-format.md.
/// </summary>
internal sealed class FileCipher(EncryptionKey key, ReadOnlySpan<byte> header, string name) : IDisposable
{
    /// <summary>The bytes of plain text in every chunk but the last, which is shorter and may be empty.</summary>
    public const int ChunkLength = 1 << 16;

    public const int TagLength = 16;
    public const int HeaderLength = ChecksumOffset + ChecksumLength;

    private const int IdOffset = 20;
    private const int SaltOffset = IdOffset + EncryptionKey.IdLength;
    private const int SaltLength = 32;
    private const int ChecksumOffset = SaltOffset + SaltLength;
    private const int ChecksumLength = 4;

    private readonly AesGcm _aes = new(key.ForFile(header.Slice(SaltOffset, SaltLength), name), TagLength);
    private readonly byte[] _nonce = new byte[12];
    private long _chunks;

    private static ReadOnlySpan<byte> FirstLine => "quorate encrypted 1\n"u8;

    public static byte[] NewHeader(EncryptionKey key) =>
        WithChecksum([.. FirstLine, .. key.Id, .. RandomNumberGenerator.GetBytes(SaltLength)]);

    /// <summary>
    /// Reads the header of an encrypted file; returns null if it is damaged. The header has a checksum, so that a flipped bit in
    /// the key's id is not mistaken for another key.
    /// </summary>
    public static byte[]? ReadHeader(Stream file)
    {
        var header = new byte[HeaderLength];
        return file.ReadAtLeast(header, HeaderLength, throwOnEndOfStream: false) == HeaderLength && header.StartsWith(FirstLine)
            && header.SequenceEqual(WithChecksum(header[..ChecksumOffset])) ? header : null;
    }

    public static bool IsFor(byte[] header, EncryptionKey key) => header.AsSpan(IdOffset..SaltOffset).SequenceEqual(key.Id);

    /// <summary>Encrypts the next chunk in place, and puts the tag in its last bytes.</summary>
    public void Encrypt(Span<byte> chunk) =>
        _aes.Encrypt(NextNonce(chunk), chunk[..^TagLength], chunk[..^TagLength], chunk[^TagLength..]);

    /// <summary>Decrypts the next chunk, which ends with its tag, in place. Returns false if it is not authentic.</summary>
    public bool TryDecrypt(Span<byte> chunk)
    {
        try
        {
            _aes.Decrypt(NextNonce(chunk), chunk[..^TagLength], chunk[^TagLength..], chunk[..^TagLength]);
            return true;
        }
        catch (AuthenticationTagMismatchException)
        {
            return false;
        }
    }

    public void Dispose() => _aes.Dispose();

    private static byte[] WithChecksum(byte[] start) => [.. start, .. SHA256.HashData(start).AsSpan(0, ChecksumLength)];

    private byte[] NextNonce(Span<byte> chunk)
    {
        BinaryPrimitives.WriteInt64BigEndian(_nonce.AsSpan(3), _chunks++);
        _nonce[^1] = chunk.Length < ChunkLength + TagLength ? (byte)1 : (byte)0;
        return _nonce;
    }
}
