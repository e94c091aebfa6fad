namespace Quorate.Http.Http2;

/// <summary>Tells a client to open no more streams on a connection, in the two steps of RFC 9113 §6.8.</summary>
/// <remarks>
/// The first GOAWAY excludes no stream, so that calls which are already on their way are served. Refusing them would be safe, but
/// grpc-dotnet and HTTP/2 proxies do not always repeat a refused call. The second one names the last stream.
/// <para>
/// .NET's client fails all its calls if the answer to a ping of its own arrives after two GOAWAY frames, as happens when a long
/// response fills a slow link. So while streams are open, the second one waits until the client has answered a ping that follows
/// the first. The client's earlier pings have been answered by then, and it measures no round trips after a GOAWAY.
/// </para>
/// </remarks>
/// <param name="gate">The connection's lock.</param>
internal sealed class GoAwaySender(
    Http2Connection connection, Lock gate, OutgoingFrameBuffer writer, StreamTable streams, FrameSender sender)
{
    /// <summary>Keepalive pings carry a positive number, and those of <see cref="ShutdownDeliveryCheck"/> a negative.</summary>
    private const long PingPayload = 0;

    private Task? _closing;

    // The last stream for the second GOAWAY, while that waits for the answer to the ping.
    private uint? _lastStream;

    /// <summary>Whether calls are still accepted after the first GOAWAY. The caller holds the lock.</summary>
    public bool IsUnderWay => _closing is not null && !streams.IsClosing;

    /// <summary>Writes the first GOAWAY, unless that is done already. The caller holds the lock, and sends the output.</summary>
    /// <returns>A task that completes when no more calls are accepted.</returns>
    public async Task BeginAsync()
    {
        _closing ??= streams.IsClosing ? Task.CompletedTask : RunAsync();
        await _closing.ConfigureAwait(false);
    }

    /// <summary>Takes the client's answer to any ping. The caller holds the lock, and sends the output.</summary>
    public void RecordAcknowledgement(long payload)
    {
        if (payload == PingPayload)
        {
            NameLastStream();
        }
    }

    /// <summary>
    /// Writes the second GOAWAY now if it waits for a ping. A client needs it before the connection closes, to know that it may
    /// repeat its later calls. The caller holds the lock, and sends the output.
    /// </summary>
    public void NameLastStream()
    {
        if (_lastStream is { } last)
        {
            _lastStream = null;
            writer.WriteGoAway(last, Http2Error.None, "");
        }
    }

    /// <summary>Sends the final GOAWAY at once. The caller then closes the connection.</summary>
    public void Fail(Http2Error error, string reason)
    {
        lock (gate)
        {
            streams.IsClosing = true;
            writer.WriteGoAway(connection.Requests.LastStreamId, error, reason);
        }

        sender.Send();
    }

    private async Task RunAsync()
    {
        writer.WriteGoAway(int.MaxValue, Http2Error.None, "");
        await Task.Delay(connection.Server.Limits.GoAwayTime).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        lock (gate)
        {
            if (streams.IsClosing)
            {
                return;
            }

            streams.IsClosing = true;
            if (streams.Open.Count == 0)
            {
                writer.WriteGoAway(connection.Requests.LastStreamId, Http2Error.None, "");
            }
            else
            {
                _lastStream = connection.Requests.LastStreamId;
                writer.WritePing(PingPayload);
            }
        }

        sender.Send();
    }
}
