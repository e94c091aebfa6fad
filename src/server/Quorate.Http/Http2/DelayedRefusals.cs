using Fields = System.Collections.Generic.IEnumerable<System.Collections.Generic.KeyValuePair<string, string>>;

namespace Quorate.Http.Http2;

/// <summary>
/// Sends away a client whose streams this server cannot serve now: after a pause, it gets a GOAWAY and then their errors.
/// </summary>
/// <remarks>
/// The GOAWAY makes the client open its next stream on a new connection, which a balancer can lead to another member. Its running
/// calls continue. Clients reopen a stream at once, so without the pause they would reconnect in a tight loop while all members
/// are full. The streams are closed at once, and only their last frames wait.
/// </remarks>
/// <param name="gate">The connection's lock.</param>
internal sealed class DelayedRefusals(
    Lock gate, OutgoingFrameBuffer writer, StreamTable streams, FrameSender sender, GoAwaySender goAway)
{
    /// <summary>The most errors that wait on one connection. They take about 100 bytes each.</summary>
    public const int MaxWaiting = 256;

    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(500);

    private List<(uint Id, bool HasEnded, int? Status, Fields Fields)> _waiting = [];

    /// <summary>Closes a stream, and sends its error later. Returns false if too many wait. The caller holds the lock.</summary>
    public bool TryAdd(Http2Stream stream, int? status, Fields fields)
    {
        if (_waiting.Count == MaxWaiting)
        {
            stream.Account.Supervisor.Observe("connection", goAway.BeginAsync());
            return false;
        }

        _waiting.Add((stream.Id, stream.HasEnded, status, fields));
        streams.Forget(stream);
        if (_waiting.Count == 1)
        {
            stream.Account.Supervisor.Observe("connection", SendLaterAsync());
        }

        return true;
    }

    private async Task SendLaterAsync()
    {
        await Task.Delay(s_pause).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        Task closing;
        lock (gate)
        {
            closing = goAway.BeginAsync();
            foreach ((uint id, bool hasEnded, int? status, Fields fields) in _waiting)
            {
                writer.WriteFields(id, status, fields, endsStream: true);
                if (!hasEnded)
                {
                    writer.WriteReset(id, Http2Error.None);
                }
            }

            _waiting = [];
        }

        sender.Send();
        await closing.ConfigureAwait(false);
    }
}
