namespace Quorate.Backup.Stores;

/// <summary>Stores the file NAME as NAME.gz, if compression is on. It always reads files of both kinds.</summary>
internal sealed class CompressedStore(IBackupStore inner, bool compresses) : IBackupStore
{
    public const string Suffix = ".gz";

    public string Location => inner.Location;

    public string? ScratchFolder => inner.ScratchFolder;

    public IReadOnlyList<StoredFile> List(string prefix) => StoredFileNames.List(inner, prefix, Suffix);

    public IReadOnlyList<string> ListTop() => StoredFileNames.ListTop(inner, Suffix);

    public Stream Open(string name) => StoredFileNames.TryOpen(inner, name + Suffix) is { } compressed
        ? new GzipReader(compressed, inner.PathOf(name + Suffix))
        : inner.Open(name);

    public IDisposable Claim() => inner.Claim();

    public AtomicFileWriter Create(string name)
    {
        bool isCompressed = compresses && !StoredFileNames.IsReadme(name);
        using Stream? otherKind = StoredFileNames.TryOpen(inner, isCompressed ? name : name + Suffix);
        if (otherKind is not null)
        {
            throw AtomicFileWriter.NameIsTaken(inner.PathOf(name));
        }

        return isCompressed ? new GzipWriter(inner.Create(name + Suffix)) : inner.Create(name);
    }

    public void Delete(string name)
    {
        inner.Delete(name);
        inner.Delete(name + Suffix);
    }

    public void Dispose() => inner.Dispose();
}
