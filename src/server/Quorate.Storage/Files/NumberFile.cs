using System.Runtime.InteropServices;

namespace Quorate.Storage.Files;

/// <summary>
/// A small file of numbers with a checksum. It is for information that is useful to a member after a restart, but not essential,
/// so errors are reported and never thrown.
/// </summary>
/// <param name="failed">Called if the file cannot be read or written.</param>
internal sealed class NumberFile(IFileSystem files, string path, Action<IOException> failed)
{
    private const int MaxLength = 16 << 20;

    /// <summary>
    /// Reads the numbers that were last written. Returns an empty array if the file is missing, unreadable or damaged.
    /// </summary>
    public long[] Read()
    {
        try
        {
            if (files.FileExists(path))
            {
                using IFile file = files.Open(path, OpenMode.Read);
                var content = new long[Math.Min(file.Length, MaxLength) / sizeof(long)];
                file.Read(0, MemoryMarshal.AsBytes(content.AsSpan()));
                return content is [long checksum, .. var numbers] && checksum == ChecksumOf(numbers) ? numbers : [];
            }
        }
        catch (IOException error)
        {
            failed(error);
        }

        return [];
    }

    /// <summary>Replaces the numbers durably. A crash during the call may leave none.</summary>
    public void Write(ReadOnlySpan<long> numbers)
    {
        try
        {
            ReadOnlySpan<byte> content = MemoryMarshal.AsBytes((ReadOnlySpan<long>)[ChecksumOf(numbers), .. numbers]);
            using IFile file = files.Open(path, OpenMode.Create);
            file.Write(0, content);
            file.SetLength(content.Length);
            file.Sync();
            files.SyncDirectory(DurableDirectories.ParentOf(path));
        }
        catch (IOException error)
        {
            failed(error);
        }
    }

    private static long ChecksumOf(ReadOnlySpan<long> numbers) => Crc32C.Update(0, MemoryMarshal.AsBytes(numbers));
}
