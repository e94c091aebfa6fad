using Microsoft.AspNetCore.Connections;

namespace Quorate.Http.Listening;

/// <summary>Tells an HTTP/2 client that none of its requests was processed, so that it may send them elsewhere.</summary>
internal static class Http2Refusal
{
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
    public static async Task SendAsync(ConnectionContext connection)
    {
        using var limit = new CancellationTokenSource(s_linger);
        try
        {
            await connection.Transport.Output.WriteAsync(s_goAway, limit.Token).ConfigureAwait(false);
            await connection.Transport.Input.CopyToAsync(Stream.Null, limit.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or OperationCanceledException)
        {
            // The client has gone, or has not closed the connection in time.
        }
    }
}
