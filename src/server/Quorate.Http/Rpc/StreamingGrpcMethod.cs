using Grpc.Core;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>
/// A method with a stream in one direction or in both. The handler runs on the thread that reads the connection until it first
/// has to wait. So short responses need no change of threads.
/// </summary>
/// <param name="sizeOf">Returns the size of an encoded response in bytes.</param>
/// <param name="write">Encodes a response into memory of that size.</param>
/// <remarks>
/// A large response that implements <see cref="IOutgoingBody"/>, including its prefix, is encoded piece by piece as the client
/// reads it, so no copy of it waits in memory.
/// </remarks>
internal sealed class StreamingGrpcMethod<TRequest, TResponse>(string path, MessageReader<TRequest> reader,
    DuplexStreamingServerMethod<TRequest, TResponse> handler, Func<TResponse, int> sizeOf, Action<TResponse, Memory<byte>> write,
    CallObserver observer) : ObservedGrpcMethod(path, observer)
    where TRequest : class
    where TResponse : class
{
    /// <summary>
    /// A response that implements <c>IOutgoingBody</c> is still encoded as a whole if it has at most this many bytes, and is
    /// written at once if the output has room.
    /// </summary>
    private const int SmallBody = 32 * 1024;

    private readonly RequestParser<TRequest> _parser = new(reader, observer, "failed to unmarshal the received message");

    public override bool IsStream => true;

    public override void Start(GrpcStreamBase stream, ReadOnlySpan<byte> frame)
    {
        var call = new GrpcCall(stream, Path, Observer);
        var requests = new UnreadRequestQueue<TRequest>(call, _parser);
        stream.State = requests;
        Status status = call.Begin();
        if (status.StatusCode != StatusCode.OK)
        {
            call.End(status);
        }
        else if (call.Span is null)
        {
            Observe(call, RunAsync(requests, call));
        }
        else
        {
            Within(call, () => Observe(call, RunAsync(requests, call)));
        }
    }

    public override void Receive(GrpcStreamBase stream, ArraySegment<byte> frame, int unread) =>
        ((UnreadRequestQueue<TRequest>)stream.State!).Add(frame, unread);

    public override void EndRequests(GrpcStreamBase stream, bool isWhole) => ((UnreadRequestQueue<TRequest>)stream.State!).End(
        isWhole ? null : new RpcException(new Status(StatusCode.Internal, "unexpected EOF")));

    protected override void Refuse(GrpcStreamBase stream, Status error)
    {
        if (stream.State is UnreadRequestQueue<TRequest> requests)
        {
            requests.End(new RpcException(error));
        }
        else
        {
            base.Refuse(stream, error);
        }
    }

    private async Task RunAsync(UnreadRequestQueue<TRequest> requests, GrpcCall call)
    {
        try
        {
            Task handling = handler(requests, new ResponseStream(this, call), call);
            await handling.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (TaskErrors.Of(handling) is { } failure)
            {
                call.End(failure);
                return;
            }

            call.Stream.End();
            call.End(Status.DefaultSuccess);
        }
        catch (Exception error)
        {
            call.End(error);
        }
    }

    private Task WriteAsync(GrpcCall call, TResponse response, bool hasMore, CancellationToken cancellation)
    {
        int size = sizeOf(response);
        Observer.Sent(call, size);
        if (size > SmallBody && response is IOutgoingBody large)
        {
            return call.SendAsync(large, cancellation);
        }

        byte[] frame = PooledBytes.Rent(MessagePrefix.Length + size).Array!;
        MessagePrefix.Write(frame, size);
        write(response, frame.AsMemory(MessagePrefix.Length, size));
        if (call.TrySend(frame.AsSpan(0, MessagePrefix.Length + size), hasMore))
        {
            OutputBuffer.Return(frame);
            return Task.CompletedTask;
        }

        if (size > GrpcStreamBase.SmallResponse && response is IOutgoingBody body)
        {
            OutputBuffer.Return(frame);
            return call.SendAsync(body, cancellation);
        }

        return SendAsync();

        async Task SendAsync()
        {
            await call.SendAsync(new ArrayBody(frame.AsMemory(0, MessagePrefix.Length + size)), cancellation)
                .ConfigureAwait(false);
            OutputBuffer.Return(frame);
        }
    }

    private sealed class ResponseStream(StreamingGrpcMethod<TRequest, TResponse> method, GrpcCall call)
        : IServerStreamWriter<TResponse>, IResumableStreamWriter
    {
        /// <summary>
        /// With <see cref="WriteFlags.BufferHint"/>, another message follows at once, so this one may wait and be sent together
        /// with it.
        /// </summary>
        public WriteOptions? WriteOptions { get; set; }

        public void MakeResumable() => call.Stream.IsResumable = true;

        public void BreakOff() => call.Stream.BreakOff();

        public Task WriteAsync(TResponse message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(TResponse message, CancellationToken cancellationToken) =>
            method.WriteAsync(call, message, ((WriteOptions?.Flags ?? 0) & WriteFlags.BufferHint) != 0, cancellationToken);
    }
}
