using Grpc.Core;
using Quorate.Fairness;
using Quorate.Http.Callers;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>
/// A method with one request and one response. If the request is small and need not wait for memory, its handler starts on the
/// thread that reads the connection, so a cheap call never waits in a queue. A handler with much work must do it in turns of the
/// fair scheduler.
/// </summary>
/// <param name="zeroCopyReader">See <see cref="RequestParser{T}"/>.</param>
internal abstract class UnaryMethod<TRequest>(string path, MessageReader<TRequest> reader, CallObserver observer,
    Func<ReadOnlyMemory<byte>, TRequest>? zeroCopyReader = null) : ObservedGrpcMethod(path, observer)
    where TRequest : class
{
    private readonly RequestParser<TRequest> _parser = new(reader, observer, "error unmarshalling request", zeroCopyReader);

    public override void Start(GrpcStreamBase stream, ReadOnlySpan<byte> frame)
    {
        if (StartIfSmall(stream, frame) is { } call)
        {
            Observe(call, StartLargeAsync(call, PooledBytes.Copy(frame)));
        }
    }

    public override void StartAssembled(GrpcStreamBase stream, ArraySegment<byte> frame)
    {
        if (StartIfSmall(stream, frame) is { } call)
        {
            Observe(call, StartLargeAsync(call, frame));
        }
        else
        {
            OutputBuffer.Return(frame.Array!);
        }
    }

    /// <summary>Handles the request, writes the response, and ends the call. It never throws.</summary>
    protected abstract Task RunAsync(TRequest request, GrpcCall call);

    /// <summary>
    /// Starts or refuses a call, and returns null. If the request must first wait for memory, or is so large that parsing it
    /// needs a turn of the fair scheduler, returns the call instead, which <c>StartLargeAsync</c> must then continue.
    /// </summary>
    private GrpcCall? StartIfSmall(GrpcStreamBase stream, ReadOnlySpan<byte> frame)
    {
        var call = new GrpcCall(stream, Path, Observer);
        Status status = call.Begin();
        if (status.StatusCode != StatusCode.OK)
        {
            call.End(status);
            return null;
        }

        TRequest? request;
        try
        {
            int size = 0;
            request = stream.AdmitAsync(_parser.CostOf(frame, call)).IsCompleted ? _parser.TryParse(frame, call, out size) : null;
            stream.Charge(request is null ? 0 : CallMemory.RequestCopies * size);
        }
        catch (RpcException error)
        {
            call.End(error.Status);
            return null;
        }

        if (request is null)
        {
            return call;
        }

        BeginParsed(request, call);
        return null;
    }

    private async Task StartLargeAsync(GrpcCall call, ArraySegment<byte> frame)
    {
        TRequest request;
        try
        {
            int held = frame.Array!.Length;
            call.Stream.Charge(held, call.Account.Budget.CallHeadroom);
            await call.AdmitAsync(_parser.CostOf(frame, call)).ConfigureAwait(false);
            (request, int size) = await _parser.ParseAsync(frame, call, call.Job).ConfigureAwait(false);
            OutputBuffer.Return(frame.Array!);
            call.Stream.Charge(Math.Max(0, ((long)CallMemory.RequestCopies * size) - held));
        }
        catch (Exception error)
        {
            // The handler has not run, so a request that does not fit into the heap is merely refused.
            call.End(error is OutOfMemoryException ? MemoryBudgetError.Error() : error);
            return;
        }

        BeginParsed(request, call);
    }

    private void BeginParsed(TRequest request, GrpcCall call)
    {
        call.Request = request;
        if (call.Span is null)
        {
            Observe(call, RunAsync(request, call));
        }
        else
        {
            BeginTraced(request, call);
        }
    }

    // This method is separate because a lambda makes the compiler allocate an object at the start of its method. In BeginParsed,
    // every call would pay for that object, although most are not traced.
    private void BeginTraced(TRequest request, GrpcCall call) => Within(call, () => Observe(call, RunAsync(request, call)));
}
