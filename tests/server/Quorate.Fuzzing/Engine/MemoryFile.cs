using System.Runtime.InteropServices;
using Quorate.Storage.Files;

namespace Quorate.Fuzzing.Engine;

/// <summary>A small in-memory file at a fixed address, so that it can be memory-mapped. Closing it has no effect.</summary>
internal sealed unsafe class MemoryFile : IFile, IFileMapping
{
    private const int Capacity = 4 * 1024 * 1024;

    private readonly byte* _memory = (byte*)NativeMemory.AllocZeroed(Capacity);
    private long _touched;

    public string Path { get; set; } = "";

    public long Length { get; private set; }

    byte* IFileMapping.Pointer => _memory;

    long IFileMapping.Length => long.MaxValue;

    public int Read(long offset, Span<byte> buffer)
    {
        int count = (int)Math.Clamp(Length - offset, 0, buffer.Length);
        int touched = (int)Math.Clamp(_touched - offset, 0, count);
        new ReadOnlySpan<byte>(_memory + offset, touched).CopyTo(buffer);
        buffer[touched..count].Clear();
        return count;
    }

    public void Write(long offset, ReadOnlySpan<byte> data)
    {
        if (offset + data.Length > Capacity)
        {
            throw new IOException("no space left on device");
        }

        data.CopyTo(new Span<byte>(_memory + offset, data.Length));
        _touched = Math.Max(_touched, offset + data.Length);
        Length = Math.Max(Length, _touched);
    }

    public void SetLength(long length)
    {
        if (length < _touched)
        {
            NativeMemory.Clear(_memory + length, (nuint)(_touched - length));
            _touched = length;
        }

        Length = length;
    }

    public void Preallocate(long length) => SetLength(Math.Max(length, Length));

    public void Sync()
    {
    }

    public bool TryLock(LockKind kind) => true;

    public IFileMapping Map(long length) => this;

    public void Dispose()
    {
    }
}
