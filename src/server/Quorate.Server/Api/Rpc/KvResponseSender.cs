using Grpc.Core;
using Quorate.Http.Rpc;
using Quorate.Mvcc.Reading;
using Quorate.Server.Api.Services;

namespace Quorate.Server.Api.Rpc;

/// <summary>Sends a response with key-value pairs to a gRPC client.</summary>
internal static class KvResponseSender
{
    /// <summary>
    /// A response up to this size in bytes, including gRPC's prefix, is encoded on the stack and sent in one step if the
    /// connection takes it at once.
    /// </summary>
    private const int SmallSize = 2048;

    /// <summary>
    /// The maximum size in bytes of a response that is sent directly on the current thread, which may be the applier's or a
    /// connection's. Larger ones wait for a turn from the fair scheduler.
    /// </summary>
    private const int QuickSize = 16 * 1024;

    /// <summary>
    /// Sends a response as fast as the client receives it, reading its pairs from the database on the way. Then disposes it.
    /// </summary>
    public static async ValueTask SendAsync(GrpcCall call, LazyResponse response, CallObserver observer)
    {
        using (response)
        {
            var body = new KvResponseBody(response);
            observer.Sent(call, body.MessageSize);
            if (body.Size <= SmallSize && TrySendSmall(call, body))
            {
                return;
            }

            response.Read.Failed += call.Stream.BreakOff;
            call.Progressed += response.Read.Touch;
            response.Prolong();
            if (body.Size > QuickSize)
            {
                await response.Job.TurnAsync();
            }

            try
            {
                await call.RespondAsync(body).ConfigureAwait(false);
            }
            catch (RpcException)
            {
                // If the server has ended the database read behind this response, as it may for a slow client, throw the error
                // that says why, instead of the generic one from the stream.
                response.Read.ThrowIfEnded();
                throw;
            }
        }
    }

    private static bool TrySendSmall(GrpcCall call, KvResponseBody body)
    {
        Span<byte> frame = stackalloc byte[SmallSize];
        frame = frame[..(int)body.Size];
        body.Fill(frame);
        body.Restart();
        return call.TryRespond(frame);
    }
}
