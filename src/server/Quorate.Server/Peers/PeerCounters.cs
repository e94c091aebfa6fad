using Quorate.Diagnostics.Metrics;
using Quorate.Replication;

namespace Quorate.Server.Peers;

/// <summary>The metrics of one peer (spec 06 §15.4).</summary>
internal sealed class PeerCounters(MemberMetrics metrics, ulong local, ulong peer)
{
    public Counter SentBytes { get; } = metrics.PeerSentBytes(peer);

    public Counter ReceivedBytes { get; } = metrics.PeerReceivedBytes(peer);

    public Counter SendFailures { get; } = metrics.PeerSendFailures(peer);

    public Histogram RoundTrips { get; } = metrics.PeerRoundTrips(peer);

    /// <summary>Records that the peer has connected.</summary>
    public void CountConnection() => metrics.ActivePeers(local, peer).Set(1);

    /// <summary>Records that the connection to the peer was lost.</summary>
    public void CountDisconnection()
    {
        metrics.ActivePeers(local, peer).Set(0);
        metrics.PeerDisconnects(local, peer).Add();
    }
}
