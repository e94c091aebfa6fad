using System.Buffers.Binary;
using Quorate.Http.Listening;

namespace Quorate.Proxy.Api;

/// <summary>
/// Wraps the body of a member's HTTP response. It diverts each large gRPC message to <paramref name="memory"/>, which counts it
/// in the budget, and gives gRPC's client the placeholder of <see cref="LargeMessageParser"/> instead.
/// </summary>
internal sealed class BudgetedResponseStream(Stream body, ResponseMemory memory, int maxMessageSize = int.MaxValue)
    : AsyncReadOnlyStream
{
    private readonly byte[] _prefix = new byte[5];
    private ReadOnlyMemory<byte> _unread;
    private long _left;

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        int count;
        if (_left == 0 && _unread.IsEmpty)
        {
            count = await body.ReadAtLeastAsync(_prefix, _prefix.Length, throwOnEndOfStream: false, cancellationToken)
                .ConfigureAwait(false);
            _unread = _prefix.AsMemory(0, count);
            _left = count == _prefix.Length ? BinaryPrimitives.ReadUInt32BigEndian(_prefix.AsSpan(1)) : 0;
            memory.HasResponded |= _left > Math.Min(ResponseMemory.SmallSize, maxMessageSize);

            // Divert only large messages. One above maxMessageSize is passed through, because gRPC refuses it as soon as it reads
            // the length. So is a compressed one (the first byte of its prefix is not 0), which members never send to the proxy.
            if (_left > ResponseMemory.SmallSize && _left <= maxMessageSize && _prefix[0] == 0)
            {
                await memory.ReceiveAsync(body, (int)_left, cancellationToken).ConfigureAwait(false);
                _unread = LargeMessageParser.Placeholder;
                _left = 0;
            }
        }

        if (!_unread.IsEmpty || _left == 0)
        {
            count = Math.Min(_unread.Length, buffer.Length);
            _unread[..count].CopyTo(buffer);
            _unread = _unread[count..];
            return count;
        }

        count = await body.ReadAsync(buffer[..(int)Math.Min(buffer.Length, _left)], cancellationToken).ConfigureAwait(false);
        _left -= count;
        return count;
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            body.Dispose();
        }

        base.Dispose(disposing);
    }
}
