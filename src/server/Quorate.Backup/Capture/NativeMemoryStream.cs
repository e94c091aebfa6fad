using System.Runtime.InteropServices;

namespace Quorate.Backup.Capture;

/// <summary>
/// A copy of some bytes in native memory, which is freed as soon as the copy is disposed. With managed arrays, a dozen large ones
/// could pile up before a garbage collection. Also, a channel that is peeked at keeps referring to its past items, which would
/// keep such arrays alive.
/// </summary>
internal sealed unsafe class NativeMemoryStream : UnmanagedMemoryStream
{
    /// <summary>
    /// A large copy is allocated with at least this many bytes, so that glibc returns it to the system when it is freed. It keeps
    /// smaller blocks for reuse by each thread. The pages that are never touched cost nothing.
    /// </summary>
    private const int ReturnedBlock = 33 << 20;

    private byte* _start;

    public NativeMemoryStream(ReadOnlySpan<byte> bytes)
    {
        bool isLarge = OperatingSystem.IsLinux() && bytes.Length >= 1 << 20;
        _start = (byte*)NativeMemory.Alloc((nuint)Math.Max(bytes.Length, isLarge ? ReturnedBlock : 0));
        bytes.CopyTo(new Span<byte>(_start, bytes.Length));
        Initialize(_start, bytes.Length, bytes.Length, FileAccess.Read);
    }

    protected override void Dispose(bool disposing)
    {
        base.Dispose(disposing);
        NativeMemory.Free(_start);
        _start = null;
    }
}
