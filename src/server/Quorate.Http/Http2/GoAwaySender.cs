namespace Quorate.Http.Http2;

/// <summary>Tells a client to open no more streams on a connection, in the two steps of RFC 9113 §6.8.</summary>
/// <remarks>
/// The first GOAWAY excludes no stream, so that calls which are already on their way are served. Refusing them would be safe, but
/// grpc-dotnet and HTTP/2 proxies do not always repeat a refused call. The second one names the last stream.
/// </remarks>
/// <param name="gate">The connection's lock.</param>
internal sealed class GoAwaySender(
    Http2Connection connection, Lock gate, OutgoingFrameBuffer writer, StreamTable streams, FrameSender sender)
{
    private Task? _closing;

    /// <summary>Whether the connection is between the two steps. The caller holds the lock.</summary>
    public bool IsUnderWay => _closing is not null && !streams.IsClosing;

    /// <summary>Writes the first GOAWAY, unless that is done already. The caller holds the lock, and sends the output.</summary>
    /// <returns>A task that completes after the second one.</returns>
    public async Task BeginAsync()
    {
        _closing ??= streams.IsClosing ? Task.CompletedTask : RunAsync();
        await _closing.ConfigureAwait(false);
    }

    /// <summary>Sends the final GOAWAY at once. After an error, the caller closes the connection.</summary>
    public void Finish(Http2Error error, string reason)
    {
        lock (gate)
        {
            if (streams.IsClosing && error == Http2Error.None)
            {
                return;
            }

            streams.IsClosing = true;
            writer.WriteGoAway(connection.Requests.LastStreamId, error, reason);
        }

        sender.Send();
    }

    private async Task RunAsync()
    {
        writer.WriteGoAway(int.MaxValue, Http2Error.None, "");
        await Task.Delay(connection.Server.Limits.GoAwayTime).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        Finish(Http2Error.None, "");
    }
}
