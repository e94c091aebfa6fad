using System.Buffers;
using System.IO.Pipelines;
using Quorate.Http.Callers;

namespace Quorate.Http.Http2;

/// <summary>
/// The body of a request for ASP.NET. The client's window is reopened as soon as the reader has examined the data, even if it has
/// not consumed it. Otherwise a reader that waits for a body larger than the window would wait forever. What is not consumed
/// counts as memory of the call.
/// </summary>
internal sealed class RequestBody(Http2Stream stream) : PipeReader
{
    // The pipe needs no limit of its own, because the client's window limits it.
    private readonly Pipe _pipe = new(new PipeOptions(pauseWriterThreshold: 0, useSynchronizationContext: false));
    private readonly Lock _gate = new();
    private ReadOnlySequence<byte> _read;
    private long _ahead;

    /// <summary>
    /// The bytes by which the stream's flow-control window may still grow. Until they are used up, each byte that is read reopens
    /// the window by two, so that a long body needs few round trips.
    /// </summary>
    private int _growth = 1 << 20;
    private bool _hasEnded;

    public Http2Stream Stream => stream;

    /// <summary>Adds received data. Called on the thread that reads the connection.</summary>
    public void Receive(ReadOnlySpan<byte> piece, bool isLast)
    {
        lock (_gate)
        {
            if (_hasEnded)
            {
                return;
            }

            if (!stream.TryCharge(piece.Length, stream.Account.Budget.CallHeadroom))
            {
                _hasEnded = true;
                _pipe.Writer.Complete(MemoryBudgetError.Error());
                return;
            }

            if (!piece.IsEmpty)
            {
                _pipe.Writer.Write(piece);
                stream.Account.Supervisor.Observe("call", _pipe.Writer.FlushAsync().AsTask());
            }

            if (isLast)
            {
                _hasEnded = true;
                _pipe.Writer.Complete();
            }
        }
    }

    /// <summary>Ends the body with an error, because no more data will come.</summary>
    public void Abort()
    {
        lock (_gate)
        {
            if (!_hasEnded)
            {
                _hasEnded = true;
                _pipe.Writer.Complete(new IOException("the client reset the request stream."));
            }
        }
    }

    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        ReadResult result = await _pipe.Reader.ReadAsync(cancellationToken).ConfigureAwait(false);
        _read = result.Buffer;
        return result;
    }

    public override bool TryRead(out ReadResult result)
    {
        bool any = _pipe.Reader.TryRead(out result);
        _read = result.Buffer;
        return any;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        long read = _read.Slice(0, consumed).Length, seen = Math.Max(_read.Slice(0, examined).Length, _ahead);
        int fresh = (int)(seen - _ahead);
        _ahead = seen - read;
        _read = default;
        _pipe.Reader.AdvanceTo(consumed, examined);
        stream.Release(read);
        int more = Math.Min(fresh, _growth);
        _growth -= more;
        stream.Refill(fresh + more);
    }

    public override void CancelPendingRead() => _pipe.Reader.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _pipe.Reader.Complete(exception);
}
