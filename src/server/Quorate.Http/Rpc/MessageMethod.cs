using Google.Protobuf;
using Grpc.Core;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>A unary method whose response is a protobuf message.</summary>
internal class MessageMethod<TRequest, TResponse>(string path, MessageReader<TRequest> reader,
    UnaryServerMethod<TRequest, TResponse> handler, CallObserver observer, bool isQuick = false)
    : UnaryMethod<TRequest>(path, reader, observer, isQuick)
    where TRequest : class
    where TResponse : class
{
    protected override async ValueTask AnswerAsync(TRequest request, DirectCall call)
    {
        if (Answer(call, await handler(request, call).ConfigureAwait(false)) is { } rest)
        {
            await rest.ConfigureAwait(false);
        }
    }

    /// <summary>Writes the response. Returns null if that is finished, or a task if the rest must wait for the client.</summary>
    protected Task? Answer(DirectCall call, TResponse response)
    {
        var message = (IMessage)response;
        int size = message.CalculateSize();
        Observer.Sent(size);
        call.Response = response;
        call.Outcome = (0, size);
        if (size <= SmallSize && TryAnswer(call, message, size))
        {
            return null;
        }

        byte[] frame = new byte[MessagePrefix.Length + size];
        MessagePrefix.Write(frame, size);
        message.WriteTo(frame.AsSpan(MessagePrefix.Length));
        return call.RespondAsync(new ArrayBody(frame));
    }

    private static bool TryAnswer(DirectCall call, IMessage response, int size)
    {
        Span<byte> frame = stackalloc byte[MessagePrefix.Length + SmallSize];
        frame = frame[..(MessagePrefix.Length + size)];
        MessagePrefix.Write(frame, size);
        response.WriteTo(frame[MessagePrefix.Length..]);
        return call.TryRespond(frame);
    }
}
