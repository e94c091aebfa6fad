namespace Quorate.Storage.Files;

/// <summary>
/// The file system operations that the storage engine needs. The simulator implements them too, with lost, torn and misdirected
/// writes. Paths are plain strings joined with '/'. Every method may throw <see cref="IOException"/> with a message that names
/// the path. If permission is denied, its inner exception is an <see cref="UnauthorizedAccessException"/>.
/// </summary>
internal interface IFileSystem
{
    /// <summary>Whether a file can be shortened, replaced and deleted while it is mapped. Windows can only rename it.</summary>
    bool CanChangeMappedFiles => true;

    /// <summary>Opens a file. If it creates the file, the file gets mode 0600 on Unix.</summary>
    IFile Open(string path, OpenMode mode);

    bool FileExists(string path);

    bool DirectoryExists(string path);

    /// <summary>Returns the names, without the path, of all files and directories in a directory, in ordinal order.</summary>
    IReadOnlyList<string> List(string directory);

    /// <summary>Creates a directory and its parents with mode 0700 on Unix. Does nothing if the directory exists.</summary>
    void CreateDirectory(string path);

    void Delete(string path);

    /// <summary>Deletes a directory with its content.</summary>
    void DeleteDirectory(string path);

    /// <summary>
    /// Renames a file or directory, and replaces an existing file of the new name. The change becomes durable with
    /// <see cref="SyncDirectory"/>.
    /// </summary>
    void Move(string from, string to);

    /// <summary>Makes the names of the files in a directory durable.</summary>
    void SyncDirectory(string path);

    /// <summary>
    /// The free space in bytes on the file system that contains the path; <see cref="long.MaxValue"/> if it reports no size.
    /// </summary>
    long FreeSpace(string path);
}
