using System.IO.Compression;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>
/// A response message that is compressed with gzip. It is in memory as a whole, because its prefix must contain its size. gRPC
/// allows single messages to stay uncompressed, so compression takes only memory that the budget can spare.
/// </summary>
internal sealed class CompressedBody : IOutgoingBody, IDisposable
{
    /// <summary>
    /// The number of bytes that are compressed in one step. A message that needs only one step is compressed at once, without
    /// waiting for a turn of the scheduler.
    /// </summary>
    private const int StepSize = 4096;

    /// <summary>The memory of a compressor in bytes, with its window and its tables.</summary>
    private const int StateSize = 384 * 1024;

    private readonly GrpcCall _call;
    private readonly BudgetedBuffer _bytes;
    private readonly byte[] _prefix = new byte[MessagePrefix.Length];
    private volatile bool _isComplete;
    private int _sent;

    private CompressedBody(GrpcCall call)
    {
        _call = call;
        _bytes = new BudgetedBuffer(call.Account, Lost);
    }

    public long Size => MessagePrefix.Length + _bytes.Length;

    /// <summary>
    /// Compresses a message that includes its prefix. If memory is short, it returns null and leaves the message at its first
    /// byte, so that the caller can send it uncompressed.
    /// </summary>
    public static async Task<CompressedBody?> TryCreateAsync(IOutgoingBody message, GrpcCall call)
    {
        Job? job = message.Size > StepSize ? call.Account.StartJob() : null;
        if (job is not null)
        {
            await job.TurnAsync();
        }

        using Reservation state = call.Account.Reserve(evict: null);
        if (job is not null && !(call.Account.HasSpareMemory && state.TryAdd(StateSize)))
        {
            return null;
        }

        var body = new CompressedBody(call);
        try
        {
            body._isComplete = await body.TryCompressAsync(message, job).ConfigureAwait(false);
        }
        finally
        {
            if (!body._isComplete)
            {
                body.Dispose();
            }
        }

        if (body._isComplete)
        {
            return body;
        }

        message.Restart();
        return null;
    }

    public void Fill(Span<byte> span)
    {
        for (; _sent < _prefix.Length && !span.IsEmpty; span = span[1..])
        {
            span[0] = _prefix[_sent++];
        }

        if (!_bytes.TryRead(_sent - _prefix.Length, span))
        {
            throw MemoryBudgetError.Error();
        }

        _sent += span.Length;
    }

    public void Restart() => _sent = 0;

    public void Dispose() => _bytes.Dispose();

    private async Task<bool> TryCompressAsync(IOutgoingBody message, Job? job)
    {
        var output = new MemoryStream();
        byte[] piece = new byte[Math.Min(message.Size, StepSize)];
        using (var gzip = new GZipStream(output, CompressionLevel.Fastest, leaveOpen: true))
        {
            message.Fill(_prefix);
            for (long left = message.Size - MessagePrefix.Length; left > 0; left -= StepSize)
            {
                int length = (int)Math.Min(left, StepSize);
                message.Fill(piece.AsSpan(0, length));
                gzip.Write(piece.AsSpan(0, length));
                if (job is not null)
                {
                    if (!_call.Account.HasSpareMemory || !TryKeep(output))
                    {
                        return false;
                    }

                    await job.TurnAsync();
                    _call.ThrowIfCancelled();
                }
            }
        }

        bool isKept = TryKeep(output);
        MessagePrefix.Write(_prefix, _bytes.Length, isCompressed: true);
        return isKept;
    }

    private bool TryKeep(MemoryStream output)
    {
        bool isKept = _bytes.TryAppend(output.GetBuffer().AsSpan(0, (int)output.Length));
        output.SetLength(0);
        return isKept;
    }

    private void Lost()
    {
        if (_isComplete)
        {
            _call.Stream.BreakOff();
        }
    }
}
