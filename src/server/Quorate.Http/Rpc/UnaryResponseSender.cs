using Google.Protobuf;
using Quorate.Http.Http2;

namespace Quorate.Http.Rpc;

/// <summary>Sends a protobuf message as the response to a unary call.</summary>
internal static class UnaryResponseSender
{
    /// <summary>The maximum size in bytes of responses that are encoded on the stack.</summary>
    private const int SmallSize = 2048;

    /// <summary>A response above this size in bytes is encoded only when the fair scheduler gives its client a turn.</summary>
    private const int LargeSize = 64 * 1024;

    public static Task SendAsync(GrpcCall call, IMessage message, CallObserver observer)
    {
        int size = message.CalculateSize();
        observer.Sent(call, size);
        if (size <= SmallSize && TryAnswer(call, message, size))
        {
            return Task.CompletedTask;
        }

        return size <= LargeSize ? call.RespondAsync(Encode(message, size)) : EncodeInTurnAsync(call, message, size).Unwrap();
    }

    /// <summary>
    /// Encodes a large message when the fair scheduler gives its client a turn, and returns the task that sends it without
    /// awaiting it. So nothing refers to the message object any more, and it can be collected while its bytes wait for the
    /// client.
    /// </summary>
    private static async Task<Task> EncodeInTurnAsync(GrpcCall call, IMessage message, int size)
    {
        await call.Job.TurnAsync();
        call.ThrowIfCancelled();
        call.CheckRoomForResponse(size);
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
