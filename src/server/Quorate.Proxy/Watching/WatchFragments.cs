using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Proxy.Watching;

/// <summary>Splits a watch response that is too large for one message, if the client supports that (spec 02 §7.3).</summary>
internal static class WatchFragments
{
    /// <summary>
    /// The size in bytes at which a response is split: etcd's default limit for requests (1.5 MiB) plus 0.5 MiB. A single event
    /// is never split, so it may exceed this.
    /// </summary>
    private const int Limit = 2 * 1024 * 1024;

    public static IEnumerable<WatchResponse> Of(WatchResponse response)
    {
        if (response.Events.Count < 2 || response.CalculateSize() < Limit)
        {
            yield return response;
            yield break;
        }

        WatchResponse part = Part(response);
        int size = part.CalculateSize();
        foreach (Event change in response.Events)
        {
            const int LengthBytes = 6;
            int more = change.CalculateSize() + LengthBytes;
            if (part.Events.Count > 0 && size + more >= Limit)
            {
                part.Fragment = true;
                yield return part;
                part = Part(response);
                size = part.CalculateSize();
            }

            part.Events.Add(change);
            size += more;
        }

        yield return part;
    }

    private static WatchResponse Part(WatchResponse whole) => new() { Header = whole.Header, WatchId = whole.WatchId };
}
