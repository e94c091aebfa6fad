using System.Runtime.InteropServices;

namespace Quorate.Backup.Capture;

/// <summary>
/// A copy of some bytes whose memory is free as soon as it is disposed. The garbage collector would let a dozen large arrays
/// pile up, and a channel that is peeked at keeps referring to its past items.
/// </summary>
internal sealed unsafe class NativeCopy : UnmanagedMemoryStream
{
    /// <summary>glibc keeps smaller blocks for reuse, for each thread. Pages that are never touched cost nothing.</summary>
    private const int ReturnedBlock = 33 << 20;

    private byte* _start;

    public NativeCopy(ReadOnlySpan<byte> bytes)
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
