using System.IO.Compression;
using Quorate.Backup.Stores;

namespace Quorate.Backup.Tests.Stores;

public sealed class CompressionTests
{
    private static readonly byte[] s_text = [.. Enumerable.Range(0, 2000).Select(index => (byte)('a' + (index % 7)))];

    private readonly MemoryStore _files = new();

    private CompressedStore Store => new(_files, compresses: true);

    [Fact]
    public void A_backup_file_is_stored_compressed_in_the_standard_gzip_format()
    {
        Store.Write("h/a", s_text);
        Assert.InRange(Assert.Single(Store.List("")).Length, 1, 200);
        var unpacked = new MemoryStream();
        new GZipStream(new MemoryStream(_files.Files["h/a.gz"]), CompressionMode.Decompress).CopyTo(unpacked);
        Assert.Equal(s_text, unpacked.ToArray());
    }

    [Fact]
    public void Reading_a_compressed_backup_file_fails_if_it_is_truncated_or_has_a_flipped_bit_or_an_extra_byte()
    {
        Store.Write("a", s_text);
        byte[] whole = _files.Files["a.gz"];
        foreach (byte[] damaged in Damage.AllKinds(whole))
        {
            _files.Files["a.gz"] = damaged;
            Assert.Equal("memory/a.gz", Assert.Throws<DamagedBackupException>(() => Store.Read("a")).Path);
        }
    }

    /// <summary>
    /// After the compression setting changes, an existing file can still be deleted and still cannot be overwritten.
    /// </summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_backup_file_stays_readable_after_the_compression_setting_changes(bool compresses)
    {
        new CompressedStore(_files, !compresses).Write("a", s_text);
        var store = new CompressedStore(_files, compresses);
        Assert.Equal(s_text, store.Read("a"));
        Assert.Throws<IOException>(() => store.Write("a", "new"u8));
        store.Delete("a");
        Assert.Empty(_files.Files);
    }

    [Fact]
    public void A_backup_file_that_exists_both_compressed_and_uncompressed_is_listed_once()
    {
        Store.Write("a", s_text);
        _files.Files["a"] = s_text;
        Assert.Equal(["a"], Store.Names());
    }
}
