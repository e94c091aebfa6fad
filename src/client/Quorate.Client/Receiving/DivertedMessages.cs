using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using Grpc.Core;

namespace Quorate.Client.Receiving;

/// <summary>
/// The messages of one channel whose placeholders gRPC has read but not yet parsed. There is at most one for each open call. This
/// class is thread-safe.
/// </summary>
internal sealed class DivertedMessages
{
    /// <summary>The size of a placeholder in bytes: a zero, with which no protobuf message begins, and a ticket.</summary>
    public const int PlaceholderLength = 1 + sizeof(long);

    private readonly ConcurrentDictionary<long, DivertedMessage> _waiting = [];
    private long _lastTicket;

    /// <inheritdoc cref="EtcdClientOptions.FreesBuffers"/>
    public bool FreesBuffers { get; init; } = true;

    /// <summary>Keeps a message, writes its placeholder, and returns its ticket, which is never 0.</summary>
    public long Add(DivertedMessage message, Span<byte> placeholder)
    {
        long ticket = Interlocked.Increment(ref _lastTicket);
        _waiting[ticket] = message;
        placeholder[0] = 0;
        BinaryPrimitives.WriteInt64LittleEndian(placeholder[1..], ticket);
        return ticket;
    }

    /// <summary>Removes and returns the message for which gRPC has read a placeholder; null if it has read a real one.</summary>
    /// <exception cref="OperationCanceledException">The call has ended meanwhile.</exception>
    public DivertedMessage? Resolve(DeserializationContext read)
    {
        if (read.PayloadLength != PlaceholderLength)
        {
            return null;
        }

        Span<byte> placeholder = stackalloc byte[PlaceholderLength];
        read.PayloadAsReadOnlySequence().CopyTo(placeholder);
        if (placeholder[0] != 0)
        {
            return null;
        }

        return _waiting.TryRemove(BinaryPrimitives.ReadInt64LittleEndian(placeholder[1..]), out DivertedMessage? message)
            ? message
            : throw new OperationCanceledException("the call has ended");
    }

    /// <summary>Drops a message unless it was resolved.</summary>
    public void Forget(long ticket) => _waiting.TryRemove(ticket, out _);
}
