using Grpc.Core;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>A method with one request and one response.</summary>
/// <param name="isQuick">
/// True if the handler may start on the thread that reads the connection, because it never blocks it for long.
/// </param>
internal abstract class UnaryMethod<TRequest>(string path, MessageReader<TRequest> reader, CallObserver observer, bool isQuick)
    : RpcMethod(path, observer)
    where TRequest : class
{
    /// <summary>The maximum size in bytes of responses that are encoded on the stack.</summary>
    protected const int SmallSize = 2048;

    public override void Start(CallStream stream, ReadOnlySpan<byte> frame)
    {
        var call = new DirectCall(stream, Path, Observer);
        Status status = call.Begin();
        if (status.StatusCode != StatusCode.OK)
        {
            call.End(status);
            return;
        }

        TRequest request;
        try
        {
            request = Read(reader, call.Open(frame), "error unmarshalling request");
        }
        catch (RpcException error)
        {
            call.End(error.Status);
            return;
        }

        call.Request = request;
        if (call.Span is null)
        {
            Begin(request, call);
        }
        else
        {
            BeginTraced(request, call);
        }
    }

    public override void RefuseTooLarge(CallStream stream, ReadOnlySpan<byte> frame)
    {
        var call = new DirectCall(stream, Path, Observer);
        Status status = call.Begin();
        call.End(status.StatusCode == StatusCode.OK ? MessagePrefix.TooLarge(frame, Observer.MaxReceiveBytes) : status);
    }

    /// <summary>Starts the handler, on this thread or through the queue.</summary>
    protected virtual void Begin(TRequest request, DirectCall call)
    {
        if (isQuick && IsQuick(request))
        {
            _ = RunAsync(request, call);
        }
        else
        {
            Enqueue(request, call);
        }
    }

    /// <summary>Handles the request and writes the response.</summary>
    protected abstract ValueTask AnswerAsync(TRequest request, DirectCall call);

    /// <summary>Whether this request may be handled on the thread that reads the connection, if its method allows that.</summary>
    protected virtual bool IsQuick(TRequest request) => true;

    // These methods are separate because a lambda makes the compiler allocate an object at the start of its method. Most calls do
    // not get here, so they avoid that.
    private void BeginTraced(TRequest request, DirectCall call) => Within(call, () => Begin(request, call));

    private void Enqueue(TRequest request, DirectCall call) =>
        CallQueue.Add(() => Within(call, () => _ = RunAsync(request, call)));

    private async Task RunAsync(TRequest request, DirectCall call)
    {
        try
        {
            await AnswerAsync(request, call).ConfigureAwait(false);
            call.End(Status.DefaultSuccess);
        }
        catch (Exception error)
        {
            call.End(error);
        }
    }
}
