using System.Collections.Concurrent;
using System.Net;
using Microsoft.AspNetCore.Connections;
using Quorate.Diagnostics.Logging;
using Quorate.Fairness;

namespace Quorate.Http.Listening;

/// <summary>
/// Closes client connections when the member's data needs their memory. It always takes the largest connection of the host that
/// holds the most, so a client that leaks goes first. To the client this looks like a restart of the member. It is thread-safe.
/// </summary>
/// <param name="room">Returns <see cref="HeapPlan.ClientRoom"/>.</param>
internal sealed class ConnectionShedder(Func<long> room, EtcdLog log)
{
    /// <summary>
    /// Each round frees more than necessary, by the memory of all connections divided by this number, so that rounds are rare
    /// while the data grows.
    /// </summary>
    private const int ExtraDivisor = 32;

    private readonly ConcurrentDictionary<ConnectionContext, ConnectionHeapBytes> _open = [];

    /// <summary>
    /// The connections that were closed but have not freed their memory yet. That memory counts as free, so that no further
    /// connections are closed for the same shortage.
    /// </summary>
    private readonly List<ConnectionHeapBytes> _closing = [];
    private readonly Lock _round = new();

    /// <summary>
    /// Makes a new connection a candidate for being closed, and adds its <see cref="ConnectionHeapBytes"/> to its features.
    /// </summary>
    /// <param name="bytes">The memory of the connection without its streams.</param>
    public void Track(ConnectionContext connection, long bytes)
    {
        var footprint = new ConnectionHeapBytes();
        footprint.Add(bytes);
        connection.Features.Set(footprint);
        _open[connection] = footprint;
        connection.ConnectionClosed.UnsafeRegister(state =>
        {
            _open.TryRemove(connection, out _);
            footprint.Add(-bytes);
        }, null);
    }

    /// <summary>Closes as many connections as is necessary, unless another thread is doing so.</summary>
    public void Shed()
    {
        if (!_round.TryEnter())
        {
            return;
        }

        try
        {
            _closing.RemoveAll(footprint => footprint.Bytes <= 0);
            if (_closing.Sum(footprint => footprint.Bytes) + room() is < 0 and long left)
            {
                Free(-left);
            }
        }
        finally
        {
            _round.Exit();
        }
    }

    private void Free(long bytes)
    {
        List<Candidate> candidates = Rank();
        long held = candidates.Sum(each => each.Bytes);

        // Stop closing connections once they hold no more than seven eighths of the minimum that the heap plan guarantees to
        // clients. If they hold so little, the shortage has another cause, such as the watchers of a hosting program.
        long kept = Math.Max(HeapPlan.LeastClientBytes / 8 * 7, held - bytes - (held / ExtraDivisor));
        int count = 0;
        while (held > kept)
        {
            Candidate next = candidates[count++];
            held -= next.Bytes;
            if (_open.TryRemove(next.Connection, out ConnectionHeapBytes? footprint))
            {
                _closing.Add(footprint);
                next.Connection.Abort();
            }
        }

        if (count > 0)
        {
            log.Warn("closed client connections to free memory", ("connections", count),
                ("first", $"{candidates[0].Connection.RemoteEndPoint}"),
                ("remedy", "look for a client that leaks watchers or connections, shrink the data, or add memory"));
        }
    }

    /// <summary>Returns all connections in the order in which they are closed.</summary>
    private List<Candidate> Rank()
    {
        List<Candidate> candidates = [.. _open.Select(each => new Candidate(each.Key, each.Value.Bytes))];
        candidates.Sort((one, other) => one.Bytes.CompareTo(other.Bytes));
        Dictionary<IPAddress, long> hosts = [];
        foreach (Candidate each in candidates)
        {
            IPAddress host = (each.Connection.RemoteEndPoint as IPEndPoint)?.Address ?? IPAddress.None;
            each.HostBytes = hosts[host] = hosts.GetValueOrDefault(host) + each.Bytes;
        }

        candidates.Sort((one, other) => other.HostBytes.CompareTo(one.HostBytes));
        return candidates;
    }

    private sealed record Candidate(ConnectionContext Connection, long Bytes)
    {
        /// <summary>
        /// The bytes that this connection and the smaller ones of its host hold together. That is what the host still holds when
        /// this connection is the next to be closed.
        /// </summary>
        public long HostBytes { get; set; }
    }
}
