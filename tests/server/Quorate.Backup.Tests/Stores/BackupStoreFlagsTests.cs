using Quorate.Backup.Stores;
using Quorate.CommandLine;
using Quorate.Etcdutl.Commands;

namespace Quorate.Backup.Tests.Stores;

/// <summary>
/// Tests the flags that set a backup's location, compression and encryption. Also tests that "backup extract" can read the
/// resulting files.
/// </summary>
public sealed class BackupStoreFlagsTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("quorate-store-").FullName;

    public BackupStoreFlagsTests() => File.WriteAllText($"{_root}/key", new string('k', 64));

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("", "history-1/base.db.gz")]
    [InlineData("--compression=none", "history-1/base.db")]
    [InlineData("--encryption-key-file=ROOT/key", "history-1/base.db.gz.enc")]
    [InlineData("--encryption-key-file=ROOT/key --compression=none", "history-1/base.db.enc")]
    public void The_backup_extract_command_accepts_a_file_name_that_ends_in_gz_or_enc(string flags, string stored)
    {
        using IBackupStore store = Open("ROOT/backup", flags);
        store.Claim();
        store.Write("history-1/base.db", "snapshot"u8);
        Assert.True(File.Exists($"{_root}/backup/{stored}"));
        Assert.Equal(8, FileExtraction.Run(store, stored, $"{_root}/out"));
        Assert.Equal("snapshot", File.ReadAllText($"{_root}/out"));
        Assert.Throws<BackupException>(() => FileExtraction.Run(store, stored, $"{_root}/out"));
        Assert.EndsWith("snapshots are:\nhistory-1/base.db",
            Assert.Throws<BackupException>(() => FileExtraction.Run(store, "../key", $"{_root}/other")).Message);
    }

    [Fact]
    public void Extracting_a_damaged_backup_file_fails_and_leaves_no_output_file()
    {
        var files = new MemoryStore();
        var store = new CompressedStore(files, compresses: true);
        store.Write("history-1/a", "snapshot"u8);
        files.Files["history-1/a.gz"][^20] ^= 1;
        Assert.Throws<DamagedBackupException>(() => FileExtraction.Run(store, "history-1/a", $"{_root}/out"));
        Assert.Equal(["key"], Directory.GetFiles(_root).Select(Path.GetFileName));
    }

    [Theory]
    [InlineData("", "", "neither a folder nor s3://")]
    [InlineData("gs://bucket/etcd", "", "neither a folder nor s3://")]
    [InlineData("s3:/bucket/etcd", "", "neither a folder nor s3://")]
    [InlineData("bucket/etcd", "--s3-endpoint=http://127.0.0.1:1", "--s3-endpoint needs s3://")]
    [InlineData("s3://bucket/etcd", "--s3-endpoint=127.0.0.1:1 --s3-region=r", "is not a URL")]
    [InlineData("s3://bucket/etcd", "--s3-endpoint=http://127.0.0.1:1 --s3-cacert=ROOT/missing", "missing")]
    [InlineData("ROOT/backup", "--compression=zip", "must be gzip or none")]
    [InlineData("ROOT/backup", "--encryption-key-file=", "--encryption-key-file is empty")]
    [InlineData("ROOT/backup", "--encryption-key-file=ROOT/missing", "cannot read the key file")]
    [InlineData("ROOT/backup", "--encryption-key-file=ROOT", "cannot read the key file")]
    public void Invalid_backup_storage_flags_are_reported_as_argument_errors(string location, string flags, string message)
    {
        Exception error = Assert.ThrowsAny<Exception>(() => Open(location, flags));
        Assert.True(error is CommandException or BackupException { IsInvalidArgument: true }, error.ToString());
        Assert.Contains(message, error.Message);
    }

    private IBackupStore Open(string location, string arguments)
    {
        var flags = new FlagSet();
        BackupStoreFlags.AddForWriting(flags);
        flags.Parse([.. arguments.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(WithRoot)], out _);
        return BackupStoreFlags.OpenForWriting(flags, WithRoot(location));
    }

    private string WithRoot(string text) => text.Replace("ROOT", _root, StringComparison.Ordinal);
}
