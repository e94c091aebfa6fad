using System.Buffers.Binary;
using System.IO.Compression;
using System.Net.Http.Headers;
using System.Runtime.CompilerServices;
using Grpc.Core;
using Quorate.Protocol.Transport;

namespace Quorate.Client.Receiving;

/// <summary>
/// The body of a gRPC response as gRPC's reader sees it. Small messages pass through. Each larger one is received here and
/// replaced by a placeholder; <see cref="GuardedChannel"/> says why.
/// </summary>
/// <param name="maxBytes">The limit for the size of a message.</param>
internal sealed class MessageDivertingStream(Stream body, HttpResponseHeaders headers, DivertedMessages diverted, int maxBytes,
    IResponseBudget? budget) : AsyncReadOnlyStream
{
    /// <summary>The size of the buffer with which gRPC's reader begins each message, in bytes.</summary>
    public const int ReaderBuffer = 4096;

    /// <summary>The text with which gRPC itself refuses a message above the limit.</summary>
    public const string ExceedsLimitText = "Received message exceeds the maximum configured message size.";

    /// <summary>The size of the prefix before each message in bytes: a compression flag and the length.</summary>
    private const int PrefixLength = 5;

    private readonly byte[] _head = new byte[PrefixLength + DivertedMessages.PlaceholderLength];

    /// <summary>What gRPC has yet to read of the current prefix, and of the placeholder that may follow it.</summary>
    private ReadOnlyMemory<byte> _unread;

    /// <summary>The bytes of the current small message that are still in the body.</summary>
    private long _left;
    private long _ticket;
    private int _isDisposed;

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (!_unread.IsEmpty)
        {
            return new(CopyUnread(buffer));
        }

        return _left > 0 ? PassAsync(buffer, cancellationToken) : BeginMessageAsync(buffer, cancellationToken);
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            // This thread sets the flag and then reads the ticket, and DivertAsync does the opposite. Both use a full fence, so
            // at least one of them drops the message of a call that was cancelled before gRPC parsed it.
            Interlocked.Exchange(ref _isDisposed, 1);
            if (Volatile.Read(ref _ticket) is not 0 and long ticket)
            {
                diverted.Forget(ticket);
            }

            body.Dispose();
        }

        base.Dispose(disposing);
    }

    private static RpcException ExceedsLimit() => new(new Status(StatusCode.ResourceExhausted, ExceedsLimitText));

    private int CopyUnread(Memory<byte> buffer)
    {
        int count = Math.Min(_unread.Length, buffer.Length);
        _unread[..count].CopyTo(buffer);
        _unread = _unread[count..];
        return count;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<int> PassAsync(Memory<byte> buffer, CancellationToken cancellation)
    {
        int count = await body.ReadAsync(buffer[..(int)Math.Min(buffer.Length, _left)], cancellation).ConfigureAwait(false);
        _left -= count;
        return count;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<int> BeginMessageAsync(Memory<byte> buffer, CancellationToken cancellation)
    {
        int length = 0;
        for (int count = -1; length < PrefixLength && count != 0; length += count)
        {
            count = await body.ReadAsync(_head.AsMemory(length..PrefixLength), cancellation).ConfigureAwait(false);
        }

        // gRPC itself reports an incomplete prefix, or an invalid flag, before it looks at the length.
        long size = length == PrefixLength && _head[0] <= 1 ? BinaryPrimitives.ReadUInt32BigEndian(_head.AsSpan(1)) : 0;
        if (size <= Math.Min(ReaderBuffer, maxBytes))
        {
            (_unread, _left) = (_head.AsMemory(0, length), size);
        }
        else
        {
            await DivertAsync(size, isCompressed: _head[0] == 1, cancellation).ConfigureAwait(false);
        }

        return CopyUnread(buffer);
    }

    private async Task DivertAsync(long size, bool isCompressed, CancellationToken cancellation)
    {
        budget?.NoteLargeMessage();
        DivertedMessage message;
        try
        {
            message = size <= maxBytes ? await ReceiveAsync((int)size, isCompressed, cancellation).ConfigureAwait(false)
                : throw ExceedsLimit();
        }
        catch (OutOfMemoryException)
        {
            throw DivertedMessage.DoesNotFit(size);
        }

        _head[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(_head.AsSpan(1), DivertedMessages.PlaceholderLength);
        Interlocked.Exchange(ref _ticket, diverted.Add(message, _head.AsSpan(PrefixLength)));
        _unread = _head;
        if (Volatile.Read(ref _isDisposed) != 0)
        {
            diverted.Forget(_ticket);
        }
    }

    private async Task<DivertedMessage> ReceiveAsync(int size, bool isCompressed, CancellationToken cancellation)
    {
        if (budget is not null && !isCompressed
            && await budget.TryReceiveAsync(body, size, cancellation).ConfigureAwait(false) is { } counted)
        {
            return new DivertedMessage(counted);
        }

        var message = DivertedMessage.Allocate(size, freesBuffer: diverted.FreesBuffers);
        await body.ReadExactlyAsync(message.Bytes, cancellation).ConfigureAwait(false);
        return isCompressed ? Decompress(message) : message;
    }

    /// <summary>A member compresses its responses only if an interceptor of the program has compressed the request.</summary>
    private DivertedMessage Decompress(DivertedMessage message)
    {
        var input = new MemoryStream(message.Bytes.Array!, 0, message.PayloadLength);
        string encoding = headers.NonValidated.TryGetValues("grpc-encoding", out HeaderStringValues named) ? $"{named}" : "";
        using Stream decoder = encoding switch
        {
            "gzip" => new GZipStream(input, CompressionMode.Decompress),
            "deflate" => new ZLibStream(input, CompressionMode.Decompress),
            _ => throw new RpcException(new Status(StatusCode.Internal, $"the response has the unknown encoding \"{encoding}\"")),
        };
        var output = new MemoryStream();
        Span<byte> piece = stackalloc byte[ReaderBuffer];
        for (int count; (count = decoder.Read(piece)) > 0;)
        {
            output.Write(output.Length + count <= Math.Min(maxBytes, Array.MaxLength) ? piece[..count] : throw ExceedsLimit());
        }

        message.Release();
        return new DivertedMessage(new(output.GetBuffer(), 0, (int)output.Length));
    }
}
