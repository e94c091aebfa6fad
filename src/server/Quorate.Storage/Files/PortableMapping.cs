using System.IO.MemoryMappedFiles;
using Microsoft.Win32.SafeHandles;

namespace Quorate.Storage.Files;

/// <summary>A shared, read-only memory mapping made by .NET. It cannot be longer than the file.</summary>
internal sealed unsafe class PortableMapping : IFileMapping
{
    private readonly MemoryMappedViewAccessor _view;

    public PortableMapping(SafeFileHandle handle, long length)
    {
        // The MemoryMappedFile can be disposed at once, because a view stays valid without it.
        using var file = MemoryMappedFile.CreateFromFile(handle, mapName: null, capacity: 0, MemoryMappedFileAccess.Read,
            HandleInheritability.None, leaveOpen: true);
        _view = file.CreateViewAccessor(0, length, MemoryMappedFileAccess.Read);
        Pointer = (byte*)_view.SafeMemoryMappedViewHandle.DangerousGetHandle();
        Length = length;
    }

    public byte* Pointer { get; }

    public long Length { get; }

    public void Dispose() => _view.Dispose();
}
