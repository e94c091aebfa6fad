using Quorate.Protocol;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Requests;

/// <summary>Transfers leadership at an operator's request, or before this member stops (spec 03 §4.7).</summary>
internal sealed class LeadershipTransfer(MemberContext local)
{
    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;
    private readonly MemberLogger _log = local.Log;
    private int _hasHandedOver;

    public async Task MoveLeaderAsync(ulong target, CancellationToken cancellation)
    {
        if (!local.IsLeader)
        {
            throw EtcdErrors.NotLeader;
        }

        if (!local.Cluster.Members.TryGetValue(target, out ClusterMember? member) || member.IsLearner)
        {
            throw EtcdErrors.BadLeaderTransferee;
        }

        if (target != local.Id)
        {
            local.Inbox.Call(node => node.TransferLeadership(target));
            await WaitForTransferAsync(target, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// If this member leads, transfers the leadership to another connected voter before it stops, so that the cluster need not
    /// wait for an election timeout. A failure is only logged. Calls after the first do nothing.
    /// </summary>
    public async Task HandOverAsync(CancellationToken cancellation)
    {
        if (Interlocked.Exchange(ref _hasHandedOver, 1) != 0)
        {
            return;
        }

        if (!local.IsLeader)
        {
            _log.Info("skipped leadership transfer; local server is not leader", _log.Local,
                ("current-leader-member-id", local.LeaderId.ToString("x")));
            return;
        }

        if (local.Cluster.Voters.Length <= 1)
        {
            _log.Info("skipped leadership transfer for single voting member cluster", _log.Local);
            return;
        }

        using var limit = new CancellationTokenSource(_options.RequestTimeout, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellation);
        try
        {
            var tried = new HashSet<ulong>();
            while (local.IsLeader)
            {
                ulong target = await local.OnLoopAsync(node => node.HandOver(id => local.IsConnected(id) && !tried.Contains(id)),
                    either.Token).ConfigureAwait(false);
                if (target == 0)
                {
                    throw EtcdErrors.UnhealthyCluster;
                }

                tried.Add(target);
                await WaitForTransferAsync(target, either.Token, isHandover: true).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            _log.Warn("leadership transfer failed", _log.Local, ("error", error.Message));
        }
    }

    /// <param name="isHandover">
    /// Whether this member is stopping. The target may stop at the same time, so the transfer is given up when its connection is
    /// lost, or if it does not lead after an election timeout.
    /// </param>
    private async Task WaitForTransferAsync(ulong target, CancellationToken cancellation, bool isHandover = false)
    {
        long started = _time.GetTimestamp();
        _log.Info("leadership transfer starting", _log.Local, ("current-leader-member-id", local.Id.ToString("x")),
            ("transferee-member-id", target.ToString("x")));
        while (local.LeaderId != target)
        {
            await _time.PauseAsync(_options.HeartbeatInterval, cancellation).ConfigureAwait(false);
            if (local.Ending.IsCancellationRequested)
            {
                throw EtcdErrors.ServerStopped;
            }

            if (isHandover && (!local.IsConnected(target) || _time.GetElapsedTime(started) > _options.ElectionTimeout))
            {
                _log.Info("leadership transfer given up", _log.Local, ("transferee-member-id", target.ToString("x")));
                return;
            }
        }

        _log.Info("leadership transfer finished", _log.Local, ("old-leader-member-id", local.Id.ToString("x")),
            ("new-leader-member-id", local.LeaderId.ToString("x")), ("took", _time.GetElapsedTime(started)));
    }
}
