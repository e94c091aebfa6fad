using System.Buffers;
using System.IO.Pipelines;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Hosting;
using Quorate.Http.Http2;
using Quorate.Http.Rpc;

namespace Quorate.Server.Api.Gateway;

/// <summary>
/// Reads the requests of a JSON call from its body. The bytes that have arrived count in the memory budget. A large request is
/// read only after the budget has admitted it, and is parsed in a turn of the fair scheduler.
/// </summary>
/// <param name="isStream">True if the body is a sequence of JSON objects; false if all of it is one request.</param>
internal sealed class JsonRequestReader(HttpRequest http, CallMemory memory, GatewayLimits limits, bool isStream)
{
    /// <summary>
    /// JSON up to this size in bytes is parsed at once. A larger request first waits for a turn from the fair scheduler.
    /// </summary>
    private const int SmallSize = 16 * 1024;

    /// <summary>
    /// After reading this many bytes, the call yields its thread and queues behind the other work of the thread pool, so that a
    /// fast sender cannot keep the thread to itself.
    /// </summary>
    private const int BytesInARow = 64 * 1024;

    /// <summary>
    /// Each request adds this many bytes to the count for <c>BytesInARow</c>, so that a flood of tiny requests also yields the
    /// thread.
    /// </summary>
    private const int RequestCost = 512;

    private readonly PipeReader _body = http.BodyReader;
    private JsonObjectScanner _scanner;
    private long _inARow;

    /// <summary>
    /// Reads and parses the next request. If the body is a stream of requests, returns null when it ends, or continues with
    /// anything but a complete JSON object.
    /// </summary>
    /// <exception cref="RpcException">The request is too large, or memory is short.</exception>
    public async Task<T?> ReadAsync<T>(MessageReader<T> parse, CancellationToken cancellation)
        where T : class
    {
        using var lost = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        using var json = new BudgetedBuffer(memory.Account, () => Cancel(lost));
        try
        {
            if (!await CollectAsync(json, lost.Token))
            {
                return null;
            }
        }
        catch (OperationCanceledException) when (lost.IsCancellationRequested && !cancellation.IsCancellationRequested)
        {
            throw MemoryBudgetError.Error();
        }

        if (json.Length > SmallSize)
        {
            await memory.Account.StartJob().TurnAsync();
        }

        cancellation.ThrowIfCancellationRequested();
        ArraySegment<byte> whole = json.Take() ?? throw MemoryBudgetError.Error();
        try
        {
            T request = parse(whole);
            OutputBuffer.Return(whole.Array!);
            return request;
        }
        catch (OutOfMemoryException)
        {
            throw MemoryBudgetError.Error();
        }
    }

    private static void Cancel(CancellationTokenSource source)
    {
        try
        {
            source.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The request was read completely, or has failed, before the memory budget evicted its buffer. So there is nothing to
            // cancel.
        }
    }

    /// <summary>Moves the next request into the buffer. Returns false if there is none.</summary>
    private async ValueTask<bool> CollectAsync(BudgetedBuffer json, CancellationToken cancellation)
    {
        _scanner = default;
        for (_inARow += RequestCost; ;)
        {
            if (_inARow >= BytesInARow)
            {
                _inARow = 0;
                await Task.Yield();
            }

            if (!isStream)
            {
                await AdmitAsync(json.Length, cancellation);
            }

            ReadResult read = await ReadBodyAsync(cancellation);
            ReadOnlySequence<byte> bytes = read.Buffer.Slice(0, Math.Min(read.Buffer.Length, BytesInARow));
            bytes = isStream ? bytes.Slice(0, _scanner.Scan(bytes)) : bytes;
            long length = json.Length + bytes.Length;
            bool isLast = read.IsCompleted && bytes.Length == read.Buffer.Length;
            bool isKept = length <= limits.MaxJsonBytes && TryAppend(json, bytes);
            _inARow += bytes.Length;
            _body.AdvanceTo(bytes.End);
            if (!isKept)
            {
                throw length <= limits.MaxJsonBytes ? MemoryBudgetError.Error()
                    : new RpcException(MessagePrefix.TooLarge(length, limits.MaxReceiveBytes));
            }

            if (isLast || _scanner.IsComplete || _scanner.IsInvalid)
            {
                return !isStream || _scanner.IsComplete;
            }
        }
    }

    /// <summary>
    /// Reads from the body, and leaves it readable if the call is cancelled. Kestrel can then discard the rest, so that a client
    /// that is still sending gets its refusal. After a read that a token has cancelled, it would close the connection at once.
    /// </summary>
    private async ValueTask<ReadResult> ReadBodyAsync(CancellationToken cancellation)
    {
        cancellation.ThrowIfCancellationRequested();
        using CancellationTokenRegistration waking =
            cancellation.UnsafeRegister(static body => ((PipeReader)body!).CancelPendingRead(), _body);
        ReadResult read = await _body.ReadAsync(CancellationToken.None);
        if (read.IsCanceled)
        {
            _body.AdvanceTo(read.Buffer.Start);
            throw new OperationCanceledException(cancellation);
        }

        return read;
    }

    private async Task AdmitAsync(int received, CancellationToken cancellation)
    {
        // Without a Content-Length, a request that has outgrown the small size is admitted as if it had the maximum size.
        long size = Math.Min(http.ContentLength ?? (received <= SmallSize ? 0 : limits.MaxReceiveBytes), limits.MaxJsonBytes);
        if (memory.AdmitAsync(CallMemory.RequestCopies * size) is { IsCompleted: false } admission)
        {
            // While the call waits for admission, the server keeps receiving its body. Quorate's HTTP/2 server, whose reader is a
            // RequestBody, counts those bytes in the budget, but Kestrel does not, so reserve Kestrel's read-ahead here.
            long ahead = _body is RequestBody ? 0 : Math.Min(size, HttpListeners.ReadAhead);
            using Reservation held = memory.Account.Reserve(evict: null);
            if (!held.TryAdd(ahead, memory.Account.Budget.StreamHeadroom))
            {
                throw MemoryBudgetError.Error();
            }

            await admission.WaitAsync(cancellation);
        }

        memory.TouchTicket();
    }

    private static bool TryAppend(BudgetedBuffer json, in ReadOnlySequence<byte> bytes)
    {
        foreach (ReadOnlyMemory<byte> piece in bytes)
        {
            if (!json.TryAppend(piece.Span))
            {
                return false;
            }
        }

        return true;
    }
}
