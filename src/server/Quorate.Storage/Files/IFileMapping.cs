namespace Quorate.Storage.Files;

/// <summary>A read-only memory mapping of a file. The caller must not access bytes after the end of the file.</summary>
internal unsafe interface IFileMapping : IDisposable
{
    byte* Pointer { get; }

    /// <summary>The length of the mapping in bytes.</summary>
    long Length { get; }
}
