using Quorate.Replication;
using Quorate.Replication.Running;

namespace Quorate.Server.Tests.Operations;

/// <summary>A cluster that replaces its hosts for years must not accumulate their time series.</summary>
public sealed class RemovedMemberMetricsTests
{
    private readonly VirtualCluster _cluster = new("a", "b", "c", "d", "e");
    private readonly VirtualMember _observer;
    private readonly VirtualMember _leaver;
    private readonly MemberMetrics _metrics = new();
    private readonly ulong _gone;

    public RemovedMemberMetricsTests()
    {
        _cluster.Machines.ForEach(machine => machine.Adjust = options =>
            options with { SnapshotCount = 5, SnapshotCatchUpEntries = 2 });
        _cluster.Machines.ForEach(machine => machine.Start());
        _cluster.Until(() => _cluster.Machines.TrueForAll(machine => machine.Running.IsReady));
        _cluster.RunFor(TimeSpan.FromSeconds(10));
        VirtualMember[] followers = [.. _cluster.Machines.Except([_cluster.Leader])];
        (_observer, _leaver) = (followers[0], followers[1]);
        _gone = _leaver.Running.Id;
        _metrics.Attach(_observer.Running);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void All_series_of_a_removed_member_are_dropped_and_do_not_return(bool arrivesBySnapshot)
    {
        ulong staying = _cluster.Leader.Running.Id;
        CountAll(staying);
        CountAll(_gone);
        string[] kept = SeriesOf(staying);
        Assert.Equal(kept.Length, SeriesOf(_gone).Length);

        Assert.Equal(arrivesBySnapshot, Remove(arrivesBySnapshot));

        Assert.Empty(SeriesOf(_gone));
        CountAll(_gone);
        Assert.Empty(SeriesOf(_gone));
        Assert.Equal(kept, SeriesOf(staying));
        Assert.Equal(0, _metrics.PeerSentBytes(_gone).Value);
    }

    [Fact]
    public void The_alarm_of_a_removed_member_is_shown_until_it_is_disarmed()
    {
        _metrics.CountAlarm(_gone, "NOSPACE", 1);
        Remove(isObserverCutOff: false);

        Assert.Equal([$"etcd_debugging_server_alarms{{alarm_type=\"NOSPACE\",server_id=\"{_gone:x}\"}} 1"], SeriesOf(_gone));
        _metrics.CountAlarm(_gone, "NOSPACE", -1);
        Assert.Empty(SeriesOf(_gone));
    }

    /// <summary>Returns whether the observer has received a snapshot.</summary>
    private bool Remove(bool isObserverCutOff)
    {
        bool hasSnapshot = false;
        VirtualMember leader = _cluster.Leader;
        _observer.SnapshotReceived = _ => hasSnapshot = true;
        _observer.IsConnected = !isObserverCutOff;
        _leaver.Stop();
        _cluster.Wait(leader.Running.RemoveMemberAsync(_gone, CancellationToken.None));
        for (int number = 0; isObserverCutOff && number < 300; number++)
        {
            _cluster.Put(leader, $"key{number}", "value");
        }

        _cluster.RunFor(TimeSpan.FromSeconds(10));
        _observer.IsConnected = true;
        _cluster.Until(() => _observer.Running.IsRemoved(_gone));
        return hasSnapshot;
    }

    private string[] SeriesOf(ulong id) =>
        [.. _metrics.ToString().Split('\n').Where(line => line.Contains($"\"{id:x}\"", StringComparison.Ordinal))];

    private void CountAll(ulong peer)
    {
        ulong local = _observer.Running.Id;
        _metrics.PeerSentBytes(peer).Add();
        _metrics.SetTransfer(isSending: true, peer, 1, 2);
        _ = (_metrics.PeerReceivedBytes(peer), _metrics.PeerSendFailures(peer), _metrics.PeerReceiveFailures(peer),
            _metrics.PeerRoundTrips(peer), _metrics.ActivePeers(local, peer), _metrics.PeerDisconnects(local, peer),
            _metrics.SnapshotsSent(peer), _metrics.SnapshotSendFailures(peer), _metrics.SnapshotsInFlight(peer),
            _metrics.SnapshotSendTimes(peer), _metrics.SnapshotsReceived(peer), _metrics.SnapshotReceiveFailures(peer),
            _metrics.SnapshotsArriving(peer), _metrics.SnapshotReceiveTimes(peer));
    }
}
