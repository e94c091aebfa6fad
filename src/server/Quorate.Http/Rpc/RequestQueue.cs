using System.Threading.Channels;
using Grpc.Core;
using Quorate.Http.Callers;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>
/// Received requests of a stream that the handler has not read yet. They count as memory of the call, and are parsed when they
/// are read. Reading a request reopens the client's window.
/// </summary>
internal sealed class RequestQueue<T>(GrpcCall call, RequestParser<T> parser) : IAsyncStreamReader<T>
    where T : class
{
    /// <summary>The memory of a queued request in bytes, apart from its content.</summary>
    private const int Overhead = 64;

    /// <summary>One frame can contain thousands of requests. After this many, the handler lets others have the thread.</summary>
    private const int RequestsInARow = 128;

    private readonly Channel<(ArraySegment<byte> Frame, int Unread)> _requests =
        Channel.CreateUnbounded<(ArraySegment<byte>, int)>(new UnboundedChannelOptions
        {
            SingleReader = true,
            AllowSynchronousContinuations = true,
        });

    private int _currentSize;
    private uint _read;

    public T Current { get; private set; } = null!;

    /// <param name="frame">The message with its prefix, in <see cref="PooledBytes"/>.</param>
    /// <param name="unread">The number of bytes by which to reopen the client's window when the request is read.</param>
    public void Add(ArraySegment<byte> frame, int unread)
    {
        if (!call.Stream.TryCharge(SizeOf(frame)))
        {
            End(Shortage.Error());
        }
        else if (!_requests.Writer.TryWrite((frame, unread)))
        {
            call.Stream.Release(SizeOf(frame));
        }
    }

    /// <summary>Ends the queue. If an error is given, the read after the last request throws it.</summary>
    public void End(Exception? error) => _requests.Writer.TryComplete(error);

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        if (++_read % RequestsInARow == 0)
        {
            await Task.Yield();
        }

        while (await _requests.Reader.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
        {
            if (!_requests.Reader.TryRead(out (ArraySegment<byte> Frame, int Unread) next))
            {
                continue;
            }

            call.Stream.Refill(next.Unread);
            if (parser.TryParse(next.Frame, call, out int size) is not { } request)
            {
                // The call's own job may be in use for a response.
                (request, size) = await parser.ParseAsync(next.Frame, call, call.Account.StartJob()).ConfigureAwait(false);
            }

            call.Stream.Release(_currentSize + SizeOf(next.Frame));
            OutputBuffer.Return(next.Frame.Array!);
            call.Stream.Charge(size);
            (Current, _currentSize) = (request, size);
            return true;
        }

        return false;
    }

    private static int SizeOf(ArraySegment<byte> frame) => Overhead + frame.Array!.Length;
}
