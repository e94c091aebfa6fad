namespace Quorate.Backup.Stores;

/// <summary>
/// Stores the file NAME as NAME.enc, if there is a key; only the README stays plain. A backup is encrypted with one key or not at
/// all. The key is checked against the stored files before any of their content is returned or changed, so that a wrong or
/// missing key is never taken for damage.
/// </summary>
internal sealed class EncryptedStore(IBackupStore inner, EncryptionKey? key) : IBackupStore
{
    public const string Suffix = ".enc";

    /// <summary>
    /// The maximum number of intact file headers, sampled from all over the backup, that are compared with the key. The key
    /// counts as wrong if they all name another key.
    /// </summary>
    private const int SampledFiles = 16;

    private volatile bool _isKeyChecked;

    public string Location => inner.Location;

    public string? ScratchFolder => key is null ? inner.ScratchFolder : null;

    public IReadOnlyList<StoredFile> List(string prefix)
    {
        IReadOnlyList<StoredFile> files = inner.List(prefix);
        CheckKey(prefix == StoredFileNames.HistoryPrefix ? files : null);
        return StoredFileNames.WithoutSuffix(files, prefix, Suffix);
    }

    public IReadOnlyList<string> ListTop() => StoredFileNames.ListTop(inner, Suffix);

    public Stream Open(string name)
    {
        if (StoredFileNames.IsReadme(name))
        {
            return inner.Open(name);
        }

        CheckKey();
        if (key is null)
        {
            return inner.Open(name);
        }

        if (StoredFileNames.TryOpen(inner, name + Suffix) is { } file)
        {
            return new DecryptingReader(file, key, name, inner.PathOf(name + Suffix));
        }

        inner.Open(name).Dispose();
        throw new DamagedBackupException(inner.PathOf(name), "it is not encrypted, unlike the rest of the backup");
    }

    public IDisposable Claim()
    {
        IDisposable claim = inner.Claim();
        try
        {
            // The store is claimed, so no other writer can add files with another key. The check therefore need not be repeated,
            // even if the store is still empty, in which case CheckKey does not set _isKeyChecked itself.
            CheckKey();
            _isKeyChecked = true;
            return claim;
        }
        catch
        {
            claim.Dispose();
            throw;
        }
    }

    public AtomicFileWriter Create(string name) => key is null || StoredFileNames.IsReadme(name)
        ? inner.Create(name)
        : new EncryptingWriter(inner.Create(name + Suffix), key, name);

    public void Delete(string name) => inner.Delete(key is null || StoredFileNames.IsReadme(name) ? name : name + Suffix);

    public void Dispose() => inner.Dispose();

    /// <param name="all">A listing of the files of all series, if the caller has one; null to list them here.</param>
    private void CheckKey(IReadOnlyList<StoredFile>? all = null)
    {
        if (_isKeyChecked)
        {
            return;
        }

        string[] names = [.. (all ?? inner.List(StoredFileNames.HistoryPrefix)).Select(file => file.Name)];
        string[] encrypted = [.. names.Where(name => name.EndsWith(Suffix, StringComparison.Ordinal))];
        if (key is null && encrypted.Length > 0)
        {
            throw new BackupException($"{Location} is encrypted: name its key with --encryption-key-file");
        }

        if (key is not null && encrypted.Length == 0 && names.Length > 0)
        {
            throw new BackupException($"{Location} is not encrypted: leave out --encryption-key-file to use it, "
                + "or begin an encrypted backup in a new location");
        }

        if (key is not null && IsWrong(key, encrypted))
        {
            throw new BackupException($"{Location} is encrypted with a different key than the one in {key.Path}");
        }

        _isKeyChecked = names.Length > 0;
    }

    /// <summary>
    /// Whether a sample of the files has some that were encrypted with another key, and none with the given one. Files that are
    /// missing or have a damaged header are ignored.
    /// </summary>
    private bool IsWrong(EncryptionKey given, string[] names)
    {
        int others = 0, step = Math.Max(1, names.Length / SampledFiles);
        foreach (int index in Enumerable.Range(0, names.Length).OrderBy(index => index % step))
        {
            using Stream? file = StoredFileNames.TryOpen(inner, names[index]);
            if (file is null || FileCipher.ReadHeader(file) is not { } header)
            {
                continue;
            }

            if (FileCipher.IsFor(header, given))
            {
                return false;
            }

            if (++others == SampledFiles)
            {
                break;
            }
        }

        return others > 0;
    }
}
