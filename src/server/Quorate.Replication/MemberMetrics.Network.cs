using Quorate.Diagnostics.Metrics;

namespace Quorate.Replication;

/// <summary>Metrics of client traffic and of peers (spec 06 §15.4). Labels contain ids in hexadecimal.</summary>
internal sealed partial class MemberMetrics
{
    private LabeledFamily<Counter>? _peerSent;
    private LabeledFamily<Counter>? _peerReceived;
    private LabeledFamily<Counter>? _peerSendFailures;
    private LabeledFamily<Counter>? _peerReceiveFailures;
    private LabeledFamily<Counter>? _disconnects;
    private LabeledFamily<Counter>? _streamFailures;
    private LabeledFamily<Counter>? _snapshotsSent;
    private LabeledFamily<Counter>? _snapshotSendFailures;
    private LabeledFamily<Counter>? _snapshotsReceived;
    private LabeledFamily<Counter>? _snapshotReceiveFailures;
    private LabeledFamily<Gauge>? _activePeers;
    private LabeledFamily<Gauge>? _snapshotsInFlight;
    private LabeledFamily<Gauge>? _snapshotsArriving;
    private LabeledFamily<Gauge>? _transferred;
    private LabeledFamily<Gauge>? _transferSizes;
    private LabeledFamily<Histogram>? _roundTrips;
    private LabeledFamily<Histogram>? _snapshotSendTimes;
    private LabeledFamily<Histogram>? _snapshotReceiveTimes;

    /// <summary>The total size of the messages that clients have sent, in bytes and without gRPC's framing.</summary>
    public Counter ClientReceivedBytes =>
        field ??= Count("etcd_network_client_grpc_received_bytes_total", "Bytes of requests that came from clients.");

    public Counter ClientSentBytes =>
        field ??= Count("etcd_network_client_grpc_sent_bytes_total", "Bytes of responses sent to clients.");

    public Counter PeerSentBytes(ulong to) => _peerSent!.With(Id(to));

    public Counter PeerReceivedBytes(ulong from) => _peerReceived!.With(Id(from));

    public Counter PeerSendFailures(ulong to) => _peerSendFailures!.With(Id(to));

    public Counter PeerReceiveFailures(ulong from) => _peerReceiveFailures!.With(Id(from));

    public Histogram PeerRoundTrips(ulong to) => _roundTrips!.With(Id(to));

    /// <summary>1 while a peer is connected.</summary>
    public Gauge ActivePeers(ulong local, ulong remote) => _activePeers!.With(Id(local), Id(remote));

    public Counter PeerDisconnects(ulong local, ulong remote) => _disconnects!.With(Id(local), Id(remote));

    public Counter SnapshotsSent(ulong to) => _snapshotsSent!.With(Id(to));

    public Counter SnapshotSendFailures(ulong to) => _snapshotSendFailures!.With(Id(to));

    public Gauge SnapshotsInFlight(ulong to) => _snapshotsInFlight!.With(Id(to));

    public Histogram SnapshotSendTimes(ulong to) => _snapshotSendTimes!.With(Id(to));

    public Counter SnapshotsReceived(ulong from) => _snapshotsReceived!.With(Id(from));

    public Counter SnapshotReceiveFailures(ulong from) => _snapshotReceiveFailures!.With(Id(from));

    public Gauge SnapshotsArriving(ulong from) => _snapshotsArriving!.With(Id(from));

    public Histogram SnapshotReceiveTimes(ulong from) => _snapshotReceiveTimes!.With(Id(from));

    /// <summary>Sets the progress of the copy of a large database, in bytes. Both numbers are 0 when it has ended.</summary>
    public void SetTransfer(bool isSending, ulong peer, long done, long total)
    {
        string direction = isSending ? "send" : "receive";
        _transferred!.With(direction, Id(peer)).Set(done);
        _transferSizes!.With(direction, Id(peer)).Set(total);
    }

    /// <param name="api"><c>watch</c> or <c>lease-keepalive</c>.</param>
    /// <param name="type"><c>send</c> or <c>receive</c>.</param>
    public void CountStreamFailure(string api, string type) => _streamFailures!.With(api, type).Add();

    private static string Id(ulong id) => id.ToString("x");

    private void RegisterNetwork()
    {
        _ = (ClientReceivedBytes, ClientSentBytes);
        _transferred = _registry.Gauges("quorate_snapshot_transfer_done_bytes",
            "Bytes of a large database that its receiver has stored.", "direction", "peer");
        _transferSizes = _registry.Gauges("quorate_snapshot_transfer_size_bytes",
            "Bytes of a large database that is being copied.", "direction", "peer");
        _peerSent = _registry.Counters("etcd_network_peer_sent_bytes_total", "Bytes sent to a peer.", "To");
        _peerReceived = _registry.Counters("etcd_network_peer_received_bytes_total", "Bytes received from a peer.", "From");
        _peerSendFailures = _registry.Counters("etcd_network_peer_sent_failures_total",
            "Messages that could not be sent to a peer.", "To");
        _peerReceiveFailures = _registry.Counters("etcd_network_peer_received_failures_total",
            "Failures of receiving from a peer.", "From");
        _roundTrips = _registry.Histograms("etcd_network_peer_round_trip_time_seconds", "Duration of a round trip to a peer.",
            Histogram.Doubling(0.0001, 16), "To");
        _activePeers = _registry.Gauges("etcd_network_active_peers", "1 for a peer that is connected.", "Local", "Remote");
        _disconnects = _registry.Counters("etcd_network_disconnected_peers_total", "Connections to a peer that were lost.",
            "Local", "Remote");
        _streamFailures = _registry.Counters("etcd_network_server_stream_failures_total", "Streams to clients that failed.",
            "API", "Type");
        _snapshotsSent = _registry.Counters("etcd_network_snapshot_send_success", "Databases sent to a peer.", "To");
        _snapshotSendFailures = _registry.Counters("etcd_network_snapshot_send_failures",
            "Databases that could not be sent to a peer.", "To");
        _snapshotsInFlight = _registry.Gauges("etcd_network_snapshot_send_inflights_total", "Databases in flight to a peer.",
            "To");
        _snapshotSendTimes = _registry.Histograms("etcd_network_snapshot_send_total_duration_seconds",
            "Duration of sending a database.", s_transfer, "To");
        _snapshotsReceived = _registry.Counters("etcd_network_snapshot_receive_success", "Databases received from a peer.",
            "From");
        _snapshotReceiveFailures = _registry.Counters("etcd_network_snapshot_receive_failures",
            "Databases that arrived incomplete.", "From");
        _snapshotsArriving = _registry.Gauges("etcd_network_snapshot_receive_inflights_total",
            "Databases that are arriving from a peer.", "From");
        _snapshotReceiveTimes = _registry.Histograms("etcd_network_snapshot_receive_total_duration_seconds",
            "Duration of receiving a database.",
            s_transfer, "From");
    }
}
