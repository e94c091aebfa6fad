using System.Globalization;
using Quorate.Protocol.Transport;

namespace Quorate.Server.Hosting.Joining;

/// <summary>
/// Remembers the member ids to which peers have addressed their requests, while this member has no data and so does not know its
/// id. Such a request shows that the cluster expects a member with that id at this peer URL. Thread-safe.
/// </summary>
internal sealed class OwnIdsExpectedByPeers(TimeProvider time)
{
    private const int MaxCalls = 32;
    private const int MaxUrlLength = 300;

    /// <summary>
    /// How long an id is remembered. Peers call several times a second, so an id that has been absent for this long is no longer
    /// being called.
    /// </summary>
    private static readonly TimeSpan s_lifetime = TimeSpan.FromSeconds(3);

    private readonly Lock _gate = new();
    private readonly List<Call> _calls = [];

    public IReadOnlyCollection<ulong> RecentIds => [.. FindRecent().Select(call => call.Id).Distinct()];

    /// <summary>The peer URLs that the recent callers claim to have.</summary>
    public IReadOnlyCollection<string> RecentCallers =>
        [.. FindRecent().Select(call => call.Caller).OfType<string>().Distinct().Order(StringComparer.Ordinal)];

    /// <param name="receiver">
    /// The X-Raft-To header of a peer's request: the id of the member that it is for, in hexadecimal. A missing or malformed
    /// value is ignored.
    /// </param>
    /// <param name="senderUrls">The request's X-PeerURLs header. Its first URL is kept, if it is well-formed.</param>
    public void Record(string? receiver, string? senderUrls)
    {
        if (!ulong.TryParse(receiver, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id))
        {
            return;
        }

        string? caller = senderUrls?.Split(',')[0] is { Length: <= MaxUrlLength } url && EtcdUrl.GetValidationError(url) is null
            ? url : null;
        lock (_gate)
        {
            _calls.RemoveAll(call => call.Id == id && call.Caller == caller);
            _calls.Add(new Call(id, caller, time.GetTimestamp()));
            _calls.RemoveRange(0, Math.Max(_calls.Count - MaxCalls, 0));
        }
    }

    private Call[] FindRecent()
    {
        lock (_gate)
        {
            _calls.RemoveAll(call => time.GetElapsedTime(call.Timestamp) > s_lifetime);
            return [.. _calls];
        }
    }

    private sealed record Call(ulong Id, string? Caller, long Timestamp);
}
