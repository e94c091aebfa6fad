using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;

namespace Quorate.Http.Http2;

/// <summary>Tells an HTTP/2 client that none of its requests was processed, so that it may send them elsewhere.</summary>
/// <remarks>
/// A server's first frame must be SETTINGS (RFC 9113 §3.4). But the gRPC libraries of Go, Java and C count a connection as ready
/// when they get that frame: they would reconnect without a pause, and not try the next address. They send no request before it,
/// so the connection of a client without a request is closed without any frame, which they report as UNAVAILABLE.
/// </remarks>
internal static class Http2Refusal
{
    /// <summary>How long the refusal waits for a request.</summary>
    public static readonly TimeSpan RequestWait = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan s_linger = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Empty SETTINGS, and a GOAWAY with last stream 0 (RFC 9113 §6.8). Its error is REFUSED_STREAM, which gRPC reports as
    /// UNAVAILABLE.
    /// </summary>
    private static readonly byte[] s_frames = [0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 7];

    /// <summary>
    /// Refuses the first request, and waits briefly for the client to close the connection. If the server closed first, the
    /// client could see a TCP reset instead of the frames.
    /// </summary>
    public static async Task SendAsync(ConnectionContext connection, TimeProvider time)
    {
        using var limit = new CancellationTokenSource(s_linger, time);
        try
        {
            await AwaitRequestAsync(connection.Transport.Input, time).ConfigureAwait(false);
            await connection.Transport.Output.WriteAsync(s_frames, limit.Token).ConfigureAwait(false);
            await connection.Transport.Input.CopyToAsync(Stream.Null, limit.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            // The client has sent no request, has gone, or has not closed the connection in time.
        }
    }

    /// <summary>
    /// Waits for the first HEADERS frame. If the GOAWAY reaches .NET before it has written its request, it drops the error code,
    /// and gRPC reports INTERNAL, which nobody retries.
    /// </summary>
    private static async Task AwaitRequestAsync(PipeReader input, TimeProvider time)
    {
        const int PrefaceLength = 24;
        using var limit = new CancellationTokenSource(RequestWait, time);
        Stream frames = input.AsStream(leaveOpen: true);
        byte[] bytes = new byte[byte.MaxValue + Http2Frame.HeaderLength];
        for (int skipped = PrefaceLength; ;)
        {
            await frames.ReadExactlyAsync(bytes.AsMemory(0, skipped + Http2Frame.HeaderLength), limit.Token)
                .ConfigureAwait(false);

            // The frames before a first request are short, so a long one ends the wait too.
            if (bytes.AsSpan(skipped) is not [0, 0, byte length, not (byte)FrameType.Headers, ..])
            {
                return;
            }

            skipped = length;
        }
    }
}
