using Google.Protobuf;
using Grpc.Core;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>A unary method whose response is a protobuf message.</summary>
internal class MessageMethod<TRequest, TResponse>(string path, MessageReader<TRequest> reader,
    UnaryServerMethod<TRequest, TResponse> handler, CallObserver observer)
    : UnaryMethod<TRequest>(path, reader, observer)
    where TRequest : class
    where TResponse : class
{
    /// <summary>Responses above this size in bytes are encoded in a turn of the caller.</summary>
    private const int LargeSize = 64 * 1024;

    protected override async ValueTask AnswerAsync(TRequest request, GrpcCall call)
    {
        if (Answer(call, await handler(request, call).ConfigureAwait(false)) is { } rest)
        {
            await rest.ConfigureAwait(false);
        }
    }

    /// <summary>Writes the response. Returns null if that is finished, or a task if the rest must wait for the client.</summary>
    protected virtual Task? Answer(GrpcCall call, TResponse response)
    {
        if (call.EncodedResponse is { } encoded)
        {
            call.EncodedResponse = null;
            return call.Stream.RespondAsync(encoded, call.CancellationToken);
        }

        var message = (IMessage)response;
        int size = message.CalculateSize();
        Observer.Sent(call, size);
        if (size <= SmallSize && TryAnswer(call, message, size))
        {
            return null;
        }

        return size <= LargeSize ? call.RespondAsync(Encode(message, size)) : EncodeInTurnAsync(call, message, size).Unwrap();
    }

    /// <summary>Returns the task of sending, so that the message is garbage while its bytes wait for the client.</summary>
    private static async Task<Task> EncodeInTurnAsync(GrpcCall call, IMessage message, int size)
    {
        await call.Job.TurnAsync();
        call.ThrowIfCancelled();
        return call.RespondAsync(Encode(message, size));
    }

    private static ArrayBody Encode(IMessage message, int size)
    {
        byte[] frame = new byte[MessagePrefix.Length + size];
        MessagePrefix.Write(frame, size);
        message.WriteTo(frame.AsSpan(MessagePrefix.Length));
        return new ArrayBody(frame);
    }

    private static bool TryAnswer(GrpcCall call, IMessage response, int size)
    {
        Span<byte> frame = stackalloc byte[MessagePrefix.Length + SmallSize];
        frame = frame[..(MessagePrefix.Length + size)];
        MessagePrefix.Write(frame, size);
        response.WriteTo(frame[MessagePrefix.Length..]);
        return call.TryRespond(frame);
    }
}
