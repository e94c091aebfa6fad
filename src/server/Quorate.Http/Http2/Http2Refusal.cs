using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;

namespace Quorate.Http.Http2;

/// <summary>Tells an HTTP/2 client that none of its requests was processed, so that it may send them elsewhere.</summary>
internal static class Http2Refusal
{
    /// <summary>How long the refusal waits for a request. Go's and Java's clients send none before they get SETTINGS.</summary>
    public static readonly TimeSpan RequestWait = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan s_linger = TimeSpan.FromSeconds(2);

    /// <summary>
    /// A GOAWAY frame with last stream 0 (RFC 9113 §6.8). Its error is REFUSED_STREAM, which gRPC reports as UNAVAILABLE. No
    /// SETTINGS precede it, so clients that wait for those never count the connection as ready.
    /// </summary>
    private static readonly byte[] s_goAway = [0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 7];

    /// <summary>
    /// Sends the GOAWAY frame, and waits briefly for the client to close the connection. If the server closed first, the client
    /// could see a TCP reset instead of the frame.
    /// </summary>
    public static async Task SendAsync(ConnectionContext connection, TimeProvider time)
    {
        using var limit = new CancellationTokenSource(s_linger, time);
        try
        {
            await AwaitRequestAsync(connection.Transport.Input, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await connection.Transport.Output.WriteAsync(s_goAway, limit.Token).ConfigureAwait(false);
            await connection.Transport.Input.CopyToAsync(Stream.Null, limit.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            // The client has gone, or has not closed the connection in time.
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
