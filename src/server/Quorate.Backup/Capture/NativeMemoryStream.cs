using System.Runtime.InteropServices;

namespace Quorate.Backup.Capture;

/// <summary>
/// A read-only stream over a copy of a byte span in native memory, which is freed as soon as the stream is disposed. It holds the
/// records of a closed segment until they are written to the store. If managed arrays held them, a dozen large ones could pile up
/// before a garbage collection. The <c>Channel</c> in <c>SegmentQueue</c> would also keep such arrays alive, because a channel
/// that is peeked at keeps referring to items that were already taken from it.
/// </summary>
internal sealed unsafe class NativeMemoryStream : UnmanagedMemoryStream
{
    /// <summary>
    /// On Linux, a copy of 1 MiB or more is allocated with at least this many bytes, so that glibc returns the block to the
    /// system when it is freed. glibc may keep smaller blocks for reuse by each thread. The extra pages are never touched, so
    /// they take no physical memory.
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
