using System.Globalization;

namespace Quorate.Server.Hosting.Joining;

/// <summary>
/// Remembers the member ids to which peers have addressed their requests, while this member has no data and so does not know its
/// id. Such a request shows that the cluster expects a member with that id at this peer URL. Thread-safe.
/// </summary>
internal sealed class OwnIdsExpectedByPeers(TimeProvider time)
{
    private const int MaxIds = 16;

    /// <summary>
    /// How long an id is remembered. Peers call several times a second, so an id that has been absent for this long is no longer
    /// being called.
    /// </summary>
    private static readonly TimeSpan s_lifetime = TimeSpan.FromSeconds(3);

    private readonly Lock _gate = new();
    private readonly List<Call> _calls = [];

    public IReadOnlyCollection<ulong> RecentIds
    {
        get
        {
            lock (_gate)
            {
                _calls.RemoveAll(call => time.GetElapsedTime(call.Timestamp) > s_lifetime);
                return _calls.ConvertAll(call => call.Id);
            }
        }
    }

    /// <param name="receiver">
    /// The X-Raft-To header of a peer's request: the id of the member that it is for, in hexadecimal. A missing or malformed
    /// value is ignored.
    /// </param>
    public void Record(string? receiver)
    {
        if (!ulong.TryParse(receiver, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id))
        {
            return;
        }

        lock (_gate)
        {
            _calls.RemoveAll(call => call.Id == id);
            _calls.Add(new Call(id, time.GetTimestamp()));
            _calls.RemoveRange(0, Math.Max(_calls.Count - MaxIds, 0));
        }
    }

    private sealed record Call(ulong Id, long Timestamp);
}
