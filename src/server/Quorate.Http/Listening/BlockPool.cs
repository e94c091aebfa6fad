using System.Buffers;
using Microsoft.AspNetCore.Connections.Features;
using Quorate.Protocol.Transport;

namespace Quorate.Http.Listening;

/// <summary>
/// Provides memory for Kestrel's HTTP/1.1 connections. They rent blocks without a minimum size but rely on a reasonable one.
/// </summary>
internal sealed class BlockPool : MemoryPool<byte>, IMemoryPoolFeature
{
    private const int BlockSize = 4096;

    public static BlockPool Instance { get; } = new();

    public override int MaxBufferSize => Shared.MaxBufferSize;

    public MemoryPool<byte> MemoryPool => this;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1) => new Block(Math.Max(minBufferSize, BlockSize));

    protected override void Dispose(bool disposing)
    {
        // The pool lives as long as the process.
    }

    private sealed class Block(int length) : IMemoryOwner<byte>
    {
        private byte[]? _array = WeakArrayPool.Rent(length);

        public Memory<byte> Memory => _array ?? throw new ObjectDisposedException(nameof(Block));

        public void Dispose()
        {
            if (Interlocked.Exchange(ref _array, null) is { } array)
            {
                WeakArrayPool.Return(array);
            }
        }
    }
}
