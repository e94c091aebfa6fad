using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Peers;
using Quorate.Replication.Requests;
using static Quorate.Protocol.AlarmRequest.Types;

namespace Quorate.Replication.Upkeep.Alarms;

/// <summary>
/// Warns while the data approaches the memory limit of any voter, and raises a NOSPACE alarm when it reaches that limit. Unlike a
/// local refusal, the alarm also stops writes that are already queued, and writes that arrive at members running etcd or an
/// earlier release. As the data grows, this class also reduces the memory that auth tokens and client connections may use.
/// </summary>
/// <remarks>
/// Each voter compares its own data with the limits of all voters, so one that lags or is down is protected too. If an alarm is
/// ended wrongly, a voter that is still full raises it again at its next tick. Learners never raise it: one that is too small
/// must not stop the cluster.
/// </remarks>
internal sealed class MemoryAlarm(MemberContext local, ReplicatedState stores, Proposer proposer)
{
    private const double WarningShare = 0.8;

    /// <summary>
    /// The alarm can end only when the data is below this share of the memory limit, so that it does not come and go with each
    /// write.
    /// </summary>
    private const double ClearShare = 0.95;

    private static readonly TimeSpan s_askInterval = TimeSpan.FromSeconds(1);

    private readonly HeapPlan _heap = local.Options.Heap;
    private readonly TimeProvider _time = local.Options.Time;
    private Task _changing = Task.CompletedTask;
    private long _lastAsked = local.Options.Time.GetTimestamp();
    private bool _hasWarned;
    private bool _isCrowded;

    /// <summary>
    /// Updates the warnings about memory, and proposes to raise or disarm the alarm if necessary. Called on the member loop at
    /// every tick.
    /// </summary>
    public void Tick()
    {
        (ulong smallest, _heap.PeerLimit) = local.PeerReports.SmallestVoter;
        MakeRoomForData();
        double fullness = _heap.Fullness;
        if (fullness >= WarningShare || _hasWarned)
        {
            Warn(fullness, _heap.PeerLimit < _heap.DataLimit ? smallest : local.Id);
        }

        if (!_changing.IsCompleted || local.IsLearner || local.LeaderId == 0 || !local.IsReady)
        {
            return;
        }

        if (!stores.Alarms.HasNoMemory && fullness >= 1)
        {
            local.Log.Warn("the data fills the memory of a member; raising the NOSPACE alarm", ("data-bytes", _heap.DataBytes),
                ("limit-bytes", _heap.ClusterLimit), ("remedy", MemoryQuota.Remedy));
            _changing = ProposeAsync(AlarmAction.Activate);
            local.Supervisor.Observe("memory-alarm", _changing);
        }
        else if (stores.Alarms.HasNoMemory && fullness < ClearShare && _time.GetElapsedTime(_lastAsked) >= s_askInterval)
        {
            _lastAsked = _time.GetTimestamp();
            _changing = EndIfAllHaveRoomAsync();
            local.Supervisor.Observe("memory-alarm", _changing);
        }
    }

    private void MakeRoomForData()
    {
        stores.Auth.TrimTokens();
        _heap.FitClients();
        (long held, long room) = (_heap.ClientBytes, _heap.ClientRoom);
        if (_isCrowded != (held > WarningShare * (_isCrowded ? ClearShare : 1) * (held + room)))
        {
            _isCrowded = !_isCrowded;
            local.Findings.Report("memory-clients", !_isCrowded ? [] : [new Concern(ConcernKind.Other, local.Id,
                $"Connections and watchers take most of the memory that the data leaves on {local.Options.Name}. Some are closed "
                + "when it runs out. Look for a leak with `etcdctl top --by=holder`, shrink the data, or add memory")]);
        }
    }

    private void Warn(double fullness, ulong member)
    {
        _hasWarned = fullness >= WarningShare * ClearShare;
        string name = local.Cluster.Members.GetValueOrDefault(member)?.Label ?? local.Options.Name;
        string share = stores.Alarms.HasNoMemory && fullness >= ClearShare ? Concern.FullMemory
            : $"take {fullness * 100:0} % of their memory";
        local.Findings.Report("memory", !_hasWarned ? [] : [new Concern(ConcernKind.MemoryLow, member,
            $"Keys, revisions, leases and users {share} on {name}. Writes are refused while it is full. {MemoryQuota.Remedy}")]);
    }

    /// <summary>
    /// Disarms the alarm unless a voter reports that its memory is still nearly full. This member cannot decide that alone,
    /// because its data may be outdated, or may take less memory than the same data does on another member.
    /// </summary>
    private async Task EndIfAllHaveRoomAsync()
    {
        try
        {
            PeerAnswer[] answers = await local.AskOthersAsync(local.Cluster.Voters, local.Ending).ConfigureAwait(false);
            if (stores.Alarms.HasNoMemory && _heap.Fullness < ClearShare && !answers.Any(IsFull))
            {
                local.Log.Info("there is free memory again; disarming the NOSPACE alarm", local.Log.Local);
                await ProposeAsync(AlarmAction.Deactivate).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The member is stopping.
        }
    }

    private bool IsFull(PeerAnswer answer) => answer is { IsOurs: true, Cluster.Report: { DataLimit: > 0 } report }
        && report.DataBytes >= ClearShare * Math.Min(report.DataLimit, _heap.ClusterLimit);

    private Task<bool> ProposeAsync(AlarmAction action) => proposer.TryProposeAsync(new InternalRaftRequest
    {
        Alarm = new AlarmRequest { Action = action, MemberID = AlarmStore.MemoryId, Alarm = AlarmType.Nospace },
    });
}
