namespace Quorate.Backup.Stores;

/// <summary>
/// The place that holds the files of a backup: a folder, or a prefix in a bucket. A file never changes once it is written.
/// Names are relative, with '/' between their parts. Several threads may use a store at once.
/// </summary>
/// <remarks>
/// A <see cref="DamagedBackupException"/> says that a file is not what was written, and a <see cref="FileNotFoundException"/>
/// that it is not there. Any other <see cref="IOException"/> says nothing about the files, and a later attempt may succeed.
/// A <see cref="BackupException"/> needs the operator: a wrong key, or a second writer.
/// </remarks>
internal interface IBackupStore : IDisposable
{
    /// <summary>The folder or URL, for messages.</summary>
    string Location { get; }

    /// <summary>
    /// The store's own folder, if temporary files may be made there. It is null for object storage, and for an encrypted backup,
    /// because temporary files are not encrypted.
    /// </summary>
    string? ScratchFolder => null;

    /// <summary>Returns the full path or URL of a file, for messages.</summary>
    string PathOf(string name) => $"{Location.TrimEnd('/')}/{name}";

    /// <summary>All files, at any depth, whose names begin with a prefix, in ordinal order of their names.</summary>
    /// <exception cref="IOException">The folder or the bucket does not exist, or cannot be read.</exception>
    IReadOnlyList<StoredFile> List(string prefix);

    /// <summary>
    /// The names of the files and directories at the top; none if the folder does not exist. This tells quickly, and before
    /// <see cref="Claim"/> changes anything, whether a location is used for something else.
    /// </summary>
    IReadOnlyList<string> ListTop();

    /// <summary>
    /// Opens a file to be read from its beginning. Damage may show only in the read that reaches the end, which returns 0.
    /// </summary>
    /// <exception cref="FileNotFoundException">There is no such file.</exception>
    Stream Open(string name);

    /// <summary>
    /// Makes this store the only writer until the result is disposed, which <see cref="Create"/> and <see cref="Delete"/>
    /// require. Creates a missing folder, and removes the unfinished files of earlier writers.
    /// </summary>
    /// <exception cref="BackupException">Another backup writes there.</exception>
    IDisposable Claim();

    /// <summary>
    /// Starts writing a new file, which appears in the store only when it is completed. The name is needed now, because a
    /// multipart upload and the encryption both depend on it.
    /// </summary>
    AtomicFileWriter Create(string name);

    /// <summary>Deletes a file, if it is there.</summary>
    void Delete(string name);
}
