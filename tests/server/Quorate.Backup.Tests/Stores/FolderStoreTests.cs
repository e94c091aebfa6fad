using Quorate.Backup.Stores;

namespace Quorate.Backup.Tests.Stores;

public sealed class FolderStoreTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("quorate-store-").FullName;

    private string Folder => $"{_root}/backup";

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    public void FolderStore_fulfills_the_IBackupStore_contract(bool compresses, bool encrypts)
    {
        File.WriteAllText($"{_root}/key", new string('k', 32));
        var options = new StoreOptions(Folder) { Compresses = compresses, KeyFile = encrypts ? $"{_root}/key" : null };
        using IBackupStore store = options.Open();
        Assert.Equal(encrypts ? null : Folder, store.ScratchFolder);
        StoreContract.Check(store, largeLength: 200_000);
        Assert.Equal(["README", "history-0001", "lock"],
            Directory.GetFileSystemEntries(Folder).Select(Path.GetFileName).Order(StringComparer.Ordinal));
    }

    [Fact]
    public void MemoryStore_fulfills_the_IBackupStore_contract() =>
        StoreContract.Check(new MemoryStore(), largeLength: 1000);

    [Fact]
    public void A_FolderStore_cannot_lock_the_backup_folder_until_another_FolderStore_releases_its_lock()
    {
        using FolderStore first = new(Folder), second = new(Folder);
        using (first.Claim())
        {
            Assert.Contains("another `etcdutl backup run`", Assert.Throws<BackupException>(second.Claim).Message);
            first.Write("a", "1"u8);
        }

        using IDisposable claim = second.Claim();
        second.Write("b", "2"u8);
        Assert.Equal(["a", "b"], first.Names());
    }

    [Fact]
    public void Locking_a_backup_folder_for_writing_removes_the_unfinished_files_of_a_killed_process()
    {
        Directory.CreateDirectory($"{Folder}/.unfinished-1");
        File.WriteAllText($"{Folder}/.unfinished-1/x", "half");
        using var store = new FolderStore(Folder);
        Assert.Empty(store.Names());
        store.Claim().Dispose();
        Assert.Equal(["lock"], Directory.GetFileSystemEntries(Folder).Select(Path.GetFileName));
    }

    /// <summary>Also checks that the backup folder is used again after it is remounted.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [NotOnWindows]
    public void A_FolderStore_does_not_recreate_its_backup_folder_after_the_folder_is_unmounted(bool leavesMountPoint)
    {
        using var store = new FolderStore(Folder);
        using IDisposable claim = store.Claim();
        store.Write("h/a", "1"u8);
        using AtomicFileWriter begun = store.Create("h/b");
        Directory.Move(Folder, $"{_root}/share");
        if (leavesMountPoint)
        {
            Directory.CreateDirectory(Folder);
        }

        Action[] uses =
        [
            begun.Complete, () => store.Create("h/c"), () => store.Open("h/a"), () => store.Delete("h/a"), () => store.List(""),
            () => store.ListTop(),
        ];
        Assert.All(uses, use => Assert.Contains("unmounted", Assert.Throws<IOException>(use).Message));
        Assert.Equal(leavesMountPoint, Directory.Exists(Folder));
        if (leavesMountPoint)
        {
            Directory.Delete(Folder, recursive: false);
        }

        Directory.Move($"{_root}/share", Folder);
        store.Write("h/c", "3"u8);
        Assert.Equal(["h/a", "h/c"], store.Names());
    }

    [Fact]
    [NotOnWindows]
    public void A_backup_process_ends_if_its_lock_file_was_deleted_and_another_process_took_the_folder()
    {
        using FolderStore first = new(Folder), second = new(Folder);
        first.Claim();
        first.Write("history-0001/a", "1"u8);
        File.Delete($"{Folder}/lock");
        second.Claim();
        Assert.Contains("lost its lock", Assert.Throws<BackupException>(() => first.Write("history-0001/b", "2"u8)).Message);
    }

    [Fact]
    public void Reading_a_missing_backup_folder_fails_without_creating_the_folder()
    {
        using IBackupStore store = new StoreOptions(Folder).Open();
        Assert.Equal($"{Folder}: no such directory", Assert.Throws<IOException>(() => store.List("")).Message);
        Assert.False(Directory.Exists(Folder));
    }
}
