using Quorate.Diagnostics.Text;
using Quorate.Protocol;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Requests;

using static Quorate.Protocol.AlarmRequest.Types;

namespace Quorate.Replication.Upkeep.Alarms;

/// <summary>
/// Raises this member's NOSPACE alarm at its quota (spec 03 §5.2) or on a full disk, and disarms it when there is free space.
/// </summary>
internal sealed class NoSpaceAlarm(MemberContext local, Applier applier, Proposer proposer)
{
    /// <summary>
    /// The alarm can end only when the database has been below this share of the quota for <see cref="s_settling"/>.
    /// </summary>
    private const double ClearShare = 0.9;

    private static readonly TimeSpan s_settling = TimeSpan.FromSeconds(5);

    private readonly AlarmStore _alarms = applier.ReplicatedState.Alarms;
    private readonly TimeProvider _time = local.Options.Time;
    private long _lastNeeded = local.Options.Time.GetTimestamp();
    private int _isProposing;
    private int _isAsking;
    private Task _disarming = Task.CompletedTask;
    private volatile bool _isUnconfirmed;
    private volatile bool _othersHaveSpace;

    private bool IsRaised => _alarms.All.Any(alarm => alarm.MemberID == local.Id && alarm.Alarm == AlarmType.Nospace);

    /// <summary>
    /// Whether an alarm that this member has raised by itself may be in force, so that it has to disarm it. While the member
    /// waits for disk space it applies no entries, and may not see its own alarm. An unconfirmed proposal therefore counts too;
    /// otherwise that alarm could block the writes of the other members for ever.
    /// </summary>
    private bool MayHaveOwnAlarm =>
        local.Disk.Wait.Reason is null ? _alarms.IsAutomatic && IsRaised && local.IsReady : _alarms.IsAutomatic || _isUnconfirmed;

    /// <summary>Proposes the alarm, unless it is already raised or being raised. Any thread may call it.</summary>
    public void Raise() => RaiseIf(isNeeded: true, "message exceeded backend quota; raising alarm");

    /// <summary>
    /// Raises the alarm if the disk is full, unless a quorum of other voters has free space: then it is better to stall this
    /// member than the writes of the cluster. Any thread may call it.
    /// </summary>
    public void CheckDisk()
    {
        if (!local.Disk.HasSpace && Interlocked.Exchange(ref _isAsking, 1) == 0)
        {
            local.Supervisor.Observe("space-alarm", CheckDiskAsync());
        }
    }

    /// <summary>
    /// Raises the alarm if the disk is full, and disarms this member's own alarm once there has been space for some seconds.
    /// Called on the member loop at every tick.
    /// </summary>
    public void Tick()
    {
        // Decide first on what the other voters last said about their disk space. Asking them again (CheckDisk) may take long if
        // one hangs, and the reserved disk space could run out meanwhile.
        RaiseIfDiskIsFull();
        CheckDisk();
        DisarmRemovedMember();
        if (!MayHaveOwnAlarm || !(local.Disk.HasSpace || _othersHaveSpace)
            || (local.QuotaBytes > 0 && applier.ReplicatedState.Backend.QuotaSize >= ClearShare * local.QuotaBytes))
        {
            _lastNeeded = _time.GetTimestamp();
        }
        else if (_time.GetElapsedTime(_lastNeeded) >= s_settling && Interlocked.Exchange(ref _isProposing, 1) == 0)
        {
            local.Log.Info("there is free space again; disarming the NOSPACE alarm", local.Log.Local);
            _lastNeeded = _time.GetTimestamp();
            local.Supervisor.Observe("space-alarm", ProposeAsync(AlarmAction.Deactivate));
        }
    }

    /// <summary>A removed member cannot disarm its alarm. Any other member that lacks space raises its own.</summary>
    private void DisarmRemovedMember()
    {
        if (_alarms.HasNoSpace && local.IsLeader && _disarming.IsCompleted && _alarms.All.FirstOrDefault(alarm =>
            alarm.Alarm == AlarmType.Nospace && local.Cluster.Removed.Contains(alarm.MemberID)) is { } left)
        {
            local.Log.Info("disarming the NOSPACE alarm of a removed member", ("removed-member-id", $"{left.MemberID:x}"));
            _disarming = proposer.TryProposeAsync(new InternalRaftRequest
            {
                Alarm = new AlarmRequest { Action = AlarmAction.Deactivate, MemberID = left.MemberID, Alarm = left.Alarm },
            });
            local.Supervisor.Observe("space-alarm", _disarming);
        }
    }

    private async Task CheckDiskAsync()
    {
        try
        {
            _othersHaveSpace = local.IsLearner || await local.SpareOfQuorumAsync().ConfigureAwait(false) == long.MaxValue;
            RaiseIfDiskIsFull();
        }
        finally
        {
            Volatile.Write(ref _isAsking, 0);
        }
    }

    private void RaiseIfDiskIsFull() => RaiseIf(local.Disk is { IsFull: true, Wait.Reason: null } && !_othersHaveSpace
        && local.LeaderId != 0, "the disk is full; raising alarm");

    /// <summary>A learner raises no alarm: no write depends on it, so its lack of space must not stop any.</summary>
    private void RaiseIf(bool isNeeded, string reason)
    {
        if (isNeeded && local is { IsReady: true, IsLearner: false } && !IsRaised
            && Interlocked.Exchange(ref _isProposing, 1) == 0)
        {
            local.Log.Warn(reason, ("quota-size-bytes", local.QuotaBytes), ("quota-size", ByteSize.Format(local.QuotaBytes)),
                ("error", EtcdErrors.NoSpace.Message));

            // Record now that the alarm is automatic. This member may receive it as part of a snapshot instead of applying its
            // entry, and a snapshot does not say who raised it.
            applier.Call(() => _alarms.SetAutomatic(_alarms.IsAutomatic || !IsRaised));
            local.Supervisor.Observe("space-alarm", ProposeAsync(AlarmAction.Activate));
        }
    }

    private async Task ProposeAsync(AlarmAction action)
    {
        try
        {
            _isUnconfirmed = !await proposer.TryProposeAsync(new InternalRaftRequest
            {
                Header = new RequestHeader { Username = AlarmStore.AutomaticUser },
                Alarm = new AlarmRequest { Action = action, MemberID = local.Id, Alarm = AlarmType.Nospace },
            }).ConfigureAwait(false);
        }
        finally
        {
            Volatile.Write(ref _isProposing, 0);
        }
    }
}
