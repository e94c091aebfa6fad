using System.Text;
using Quorate.Backup.Stores;

namespace Quorate.Backup.Tests.Stores;

public sealed class EncryptionTests
{
    private const string Hex = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
    private const int Chunk = FileCipher.ChunkLength + FileCipher.TagLength;

    private static readonly EncryptionKey s_key = Key(Encoding.ASCII.GetBytes(Hex));
    private static readonly EncryptionKey s_otherKey = Key(StoreExtensions.RandomBytes(32));

    private readonly MemoryStore _files = new();

    private EncryptedStore Store => new(_files, s_key);

    [Theory]
    [InlineData(0)]
    [InlineData(FileCipher.ChunkLength - 1)]
    [InlineData(FileCipher.ChunkLength)]
    [InlineData(FileCipher.ChunkLength + 1)]
    [InlineData(3 * FileCipher.ChunkLength)]
    public void An_encrypted_file_is_read_back_correctly_if_its_size_is_near_a_multiple_of_the_cipher_chunk_size(int length)
    {
        Store.Write("a", StoreExtensions.RandomBytes(length));
        Assert.Equal(StoreExtensions.RandomBytes(length), Store.Read("a"));
    }

    /// <summary>Python's "cryptography" library encrypted the test data, following docs/reference/backup-format.md.</summary>
    [Fact]
    public void A_file_that_another_tool_encrypted_in_the_documented_format_can_be_decrypted()
    {
        _files.Files["h/a.enc"] = Convert.FromBase64String("cXVvcmF0ZSBlbmNyeXB0ZWQgMQp7"
            + "ZzufcBS6JwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHhdeSqgddj1dyBuUBQWMfApazH8v9r08yDg==");
        Assert.Equal("value"u8, Store.Read("h/a"));
    }

    /// <summary>Also checks that the encrypted file does not contain the plaintext.</summary>
    [Fact]
    public void Encrypting_the_same_content_twice_gives_different_files()
    {
        Store.Write("a", "a secret value"u8);
        byte[] first = _files.Files["a.enc"];
        Store.Delete("a");
        Store.Write("a", "a secret value"u8);
        Assert.Equal(-1, first.AsSpan().IndexOf("secret"u8));
        Assert.NotEqual(first[FileCipher.HeaderLength..], _files.Files["a.enc"][FileCipher.HeaderLength..]);
    }

    /// <summary>The kinds of damage are flipped bits, truncations and appended bytes.</summary>
    [Fact]
    public void Damage_to_an_encrypted_file_is_not_mistaken_for_a_wrong_encryption_key()
    {
        Store.Write("a", "value"u8);
        Assert.All(Damage.AllKinds(_files.Files["a.enc"]), AssertDamaged);
    }

    [Fact]
    public void Missing_repeated_or_reordered_chunks_of_an_encrypted_file_are_detected()
    {
        Store.Write("a", new byte[(2 * FileCipher.ChunkLength) + 10]);
        byte[] header = _files.Files["a.enc"][..FileCipher.HeaderLength];
        byte[][] chunks = [.. _files.Files["a.enc"][FileCipher.HeaderLength..].Chunk(Chunk)];
        int[][] orders = [[], [0], [0, 1], [0, 2], [1, 2], [2], [1, 0, 2], [0, 0, 1, 2], [0, 1, 2, 2]];
        Assert.All(orders, order => AssertDamaged([.. header, .. order.SelectMany(index => chunks[index])]));
    }

    [Fact]
    public void Reading_an_encrypted_backup_file_fails_if_the_file_was_replaced_with_another_file()
    {
        Store.Write("b", "other"u8);
        AssertDamaged(_files.Files["b.enc"]);
        AssertDamaged([.. "plain text"u8]);

        var otherBackup = new MemoryStore();
        new EncryptedStore(otherBackup, s_otherKey).Write("a", "other"u8);
        AssertDamaged(otherBackup.Files["a.enc"]);

        _files.Delete("a.enc");
        _files.Files["a"] = [.. "plain text"u8];
        Assert.Contains("not encrypted", Assert.Throws<DamagedBackupException>(() => Store.Read("a")).Reason);
    }

    [Theory]
    [InlineData("right", "none", "memory is encrypted: name its key with --encryption-key-file")]
    [InlineData("right", "other", "memory is encrypted with a different key than the one in key")]
    [InlineData("none", "right", "memory is not encrypted: leave out --encryption-key-file")]
    public void Listing_reading_or_locking_a_backup_store_fails_with_a_wrong_or_missing_encryption_key(
        string was, string now, string error)
    {
        EncryptedStore Open(string key) => new(_files, key switch { "right" => s_key, "other" => s_otherKey, _ => null });
        Open(was).Write("history-1/a", "value"u8);
        Action[] uses =
            [() => Open(now).List(""), () => Open(now).List("x"), () => Open(now).Open("history-1/a"), () => Open(now).Claim()];
        Assert.All(uses, use => Assert.StartsWith(error, Assert.Throws<BackupException>(use).Message));
        Open(was).Claim().Dispose();
    }

    [Fact]
    public void A_reader_of_an_empty_backup_store_detects_its_wrong_encryption_key_once_a_file_is_added()
    {
        var reader = new EncryptedStore(_files, s_otherKey);
        Assert.Empty(reader.List(""));
        Store.Write("history-1/a", "value"u8);
        Assert.Throws<BackupException>(() => reader.List(""));
    }

    [Fact]
    public void The_readme_file_of_an_encrypted_backup_is_not_encrypted()
    {
        new CompressedStore(Store, compresses: true).Write("README", "text"u8);
        Assert.Equal("text"u8, _files.Files["README"]);
    }

    [Fact]
    public void A_hexadecimal_key_file_gives_the_same_encryption_key_regardless_of_whitespace_and_text_encoding()
    {
        string[] texts = [Hex, $"{Hex}\n", $"{Hex}\r\n", $" {Hex} \n\n", $"{Hex[..40]}\r\n{Hex[40..]}\r\n"];
        Encoding[] encodings = [Encoding.ASCII, Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode];
        Assert.All(texts.SelectMany(text => encodings.Select(each => (byte[])[.. each.Preamble, .. each.GetBytes(text)])),
            content => Assert.Equal(s_key.Id, Key(content).Id));
    }

    [Theory]
    [InlineData("fffe", "")]
    [InlineData("efbbbf", "")]
    [InlineData("20", "0a")]
    [InlineData("", "0d0a")]
    public void Whitespace_and_BOM_bytes_are_not_trimmed_from_a_binary_encryption_key_file(string start, string end)
    {
        byte[] content = Convert.FromHexString(start + new string('9', 64 - start.Length - end.Length) + end);
        Assert.Equal(Key(content).Id, Key([.. content, .. "\n"u8]).Id);
        Assert.NotEqual(Key(content).Id, Key([.. content, 0x99]).Id);
    }

    [Theory]
    [InlineData(0, 'k')]
    [InlineData(31, 'k')]
    [InlineData(64, '\n')]
    [InlineData(4097, 'k')]
    public void An_encryption_key_file_that_is_too_short_or_too_long_is_rejected(int count, char letter) =>
        Assert.Contains("openssl rand",
            Assert.Throws<BackupException>(() => Key(Encoding.ASCII.GetBytes(new string(letter, count)))).Message);

    private static EncryptionKey Key(byte[] content) => new(content, "key");

    private void AssertDamaged(byte[] stored)
    {
        _files.Files["a.enc"] = stored;
        Assert.Throws<DamagedBackupException>(() => Store.Read("a"));
    }
}
