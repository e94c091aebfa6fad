using System.Buffers;
using System.IO.Pipelines;
using Grpc.Core;
using Quorate.Fairness;

namespace Quorate.Http.Http2;

/// <summary>The response body that ASP.NET writes. Flushed data is sent at the client's pace.</summary>
/// <param name="isDropped">
/// Returns true if the response must not have a body, for example to a HEAD request (RFC 9110 §9.3.2). Written data is then
/// discarded.
/// </param>
internal sealed class AspNetResponseBody(Http2Stream stream, Func<CancellationToken, Task> start, Func<bool> isDropped)
    : PipeWriter
{
    private ArrayBufferWriter<byte> _written = new();

    public bool IsEmpty => _written.WrittenCount == 0;

    public override bool CanGetUnflushedBytes => true;

    public override long UnflushedBytes => _written.WrittenCount;

    public override void Advance(int bytes) => _written.Advance(bytes);

    public override Memory<byte> GetMemory(int sizeHint = 0) => _written.GetMemory(sizeHint);

    public override Span<byte> GetSpan(int sizeHint = 0) => _written.GetSpan(sizeHint);

    public override async ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        const int Kept = 4096;
        await start(cancellationToken).ConfigureAwait(false);
        if (_written.WrittenCount > 0)
        {
            if (!isDropped())
            {
                await SendAsync(new ArrayBody(_written.WrittenMemory), cancellationToken).ConfigureAwait(false);
            }

            if (_written.Capacity > Kept)
            {
                // Drop a large buffer instead of reusing it, because thousands of idle streams might each keep one.
                _written = new ArrayBufferWriter<byte>();
            }
            else
            {
                _written.ResetWrittenCount();
            }
        }

        return default;
    }

    public override void CancelPendingFlush()
    {
        // Nothing to cancel: a flush ends when its call ends.
    }

    public override void Complete(Exception? exception = null)
    {
        // Nothing to do: AspNetRequestAdapter ends the response.
    }

    private async Task SendAsync(ArrayBody body, CancellationToken cancellation)
    {
        try
        {
            using Reservation? held = stream.Hold(body);
            await stream.SendAsync(body, cancellation).ConfigureAwait(false);
        }
        catch (RpcException shortage)
        {
            // Memory for the body is short. The HTTP status is sent already, so the handler cannot report the error, and the
            // stream is reset instead.
            stream.BreakOff();
            throw new OperationCanceledException("the call has ended", shortage);
        }
    }
}
