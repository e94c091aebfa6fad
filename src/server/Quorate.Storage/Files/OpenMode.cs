namespace Quorate.Storage.Files;

/// <summary>How <see cref="IFileSystem.Open"/> opens a file, and whether the file must exist.</summary>
internal enum OpenMode
{
    /// <summary>Opens an existing file for reading only.</summary>
    Read,

    /// <summary>Opens an existing file for reading and writing.</summary>
    ReadWrite,

    /// <summary>Opens a file for reading and writing, and creates it if it does not exist.</summary>
    Create,

    /// <summary>Creates a file for reading and writing. Fails if it exists.</summary>
    CreateNew,
}
