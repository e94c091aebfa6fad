using Quorate.Diagnostics.Text;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Requests;
using static Quorate.Protocol.AlarmRequest.Types;

namespace Quorate.Replication.Upkeep.Alarms;

/// <summary>
/// Raises a NOSPACE alarm while too few running voters have memory for a quorum. Unlike a local refusal, the alarm also stops
/// writes that are already queued, and writes that arrive at members running etcd. A member that is full while a quorum has room
/// only warns, and stops before it runs out of memory. As the data grows, this class also reduces the memory of tokens and
/// clients.
/// </summary>
/// <remarks>
/// A member acts only after it has asked the voters, each of which compares its own bytes with its own limit. It raises the alarm
/// if no quorum has room, and ends it if one has, so members do not undo each other's decisions. Nor can they all stop at once:
/// those whose room lets a member stop are far from doing so themselves.
/// </remarks>
/// <param name="handOver">Transfers the leadership, if this member has it.</param>
internal sealed class MemoryAlarm(MemberContext local, Applier applier, Proposer proposer, Func<CancellationToken, Task> handOver)
{
    public const string OutgrownText = "the data has outgrown the memory of this member";

    private const double WarningShare = 0.8;

    /// <summary>
    /// A voter has room if its data is below this share of its limit. The gap keeps the alarm from coming and going with each
    /// write.
    /// </summary>
    private const double ClearShare = 0.95;

    private static readonly TimeSpan s_askInterval = TimeSpan.FromSeconds(1);

    private readonly ReplicatedState _stores = applier.ReplicatedState;
    private readonly VoterMemory _voters = new(local);
    private readonly HeapPlan _heap = local.Options.Heap;
    private readonly TimeProvider _time = local.Options.Time;
    private Task _changing = Task.CompletedTask;
    private long _lastAsked = local.Options.Time.GetTimestamp();
    private long _lastLimit = local.Options.Time.GetTimestamp();
    private long _quorumLimit;

    /// <summary>The last answers of the voters. They show more room than their limits if the data takes less there.</summary>
    private volatile VoterMemory.Survey? _survey;
    private bool _hasWarned;
    private bool _isCrowded;

    private bool MustStop => _heap.DataBytes >= _heap.DataCapacity && _quorumLimit > _heap.DataCapacity
        && _stores.Keyspace is { Packer.IsPacked: true, IsCompacting: false };

    /// <summary>Packing gets time to make room, unless the member would run out of memory meanwhile.</summary>
    private bool MustRaise => !_stores.Alarms.HasNoMemory && _stores.MemoryQuota.IsFull
        && (_stores.Keyspace.Packer.IsPacked || _heap.DataBytes >= _heap.DataCapacity);

    /// <summary>
    /// Updates the warnings about memory, and proposes to raise or disarm the alarm if necessary. Called on the member loop at
    /// every tick.
    /// </summary>
    public void Tick()
    {
        UpdateQuorumLimit();
        MakeRoomForData();
        Warn();
        if (_changing.IsCompleted && local.LeaderId != 0 && local.IsReady && IsDecisionDue())
        {
            _lastAsked = _time.GetTimestamp();
            _changing = DecideAsync(mayDecide: _voters.ReachesAll);
            local.Supervisor.Observe("memory-alarm", _changing);
        }
    }

    private bool IsDecisionDue() => MustRaise || (_time.GetElapsedTime(_lastAsked) >= s_askInterval
        ? _stores.Alarms.HasNoMemory || MustStop || (_quorumLimit > 0 && _heap.DataBytes >= _quorumLimit)
        : MustStop && !_stores.Alarms.HasNoMemory);

    private void UpdateQuorumLimit()
    {
        if (_heap.Fullness >= WarningShare || _time.GetElapsedTime(_lastLimit) >= s_askInterval)
        {
            (_quorumLimit, _lastLimit) = (_voters.FindQuorumLimit(), _time.GetTimestamp());
            local.Findings.Report("memory-absent", _voters.Outgrown.Select(voter => new Concern(ConcernKind.MemoryLow, voter.Id,
                $"The data exceeds the memory that {voter.Name} last had. Give it more before you start it")));
        }

        _survey = _heap.DataBytes >= _quorumLimit ? _survey : null;
        _heap.QuorumLimit = _survey is { Room: > 0 and long room } told ? Math.Max(_quorumLimit, told.OwnBytes + room)
            : _quorumLimit;
    }

    private void MakeRoomForData()
    {
        if (_stores.Keyspace.Packer.BeginFullPassIfDue())
        {
            applier.Wake();
        }

        _stores.Auth.TrimTokens();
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

    private void Warn()
    {
        double fullness = (double)_heap.DataBytes / _heap.DataLimit;
        if ((fullness < WarningShare && !_hasWarned) || _stores.Keyspace.Packer.IsPackingFully)
        {
            return;
        }

        _hasWarned = fullness >= WarningShare * ClearShare;
        bool isFull = _stores.Alarms.HasNoMemory && fullness >= ClearShare;
        string share = isFull ? "fill the memory" : $"take {fullness * 100:0} % of their memory";
        string outcome = !_stores.Alarms.HasNoMemory && _heap.QuorumLimit > _heap.DataCapacity
            ? "The others have more, so writes continue, and this member will stop soon after it is full"
            : "Writes are refused when no quorum has room";
        string text = $"Keys, revisions, leases and users {share} on {local.Options.Name}. {outcome}. {MemoryQuota.Remedy}";
        local.Findings.Report("memory",
            _hasWarned ? [new Concern(ConcernKind.MemoryLow, local.Id, text) { IsMemoryFull = isFull }] : []);
    }

    private async Task DecideAsync(bool mayDecide)
    {
        try
        {
            bool hadAlarm = _stores.Alarms.HasNoMemory;
            VoterMemory.Survey survey = _survey = await _voters.AskAsync(ClearShare).ConfigureAwait(false);
            if (survey is { Room: > 0, AllAnswered: true } && MustStop)
            {
                // A silent voter may have failed, so its room does not let this member stop.
                await StopAsync().ConfigureAwait(false);
            }
            else if (!mayDecide || local.IsLearner)
            {
                return;
            }
            else if (survey.Room <= 0 && MustRaise)
            {
                local.Log.Warn("the data fills the memory of a member; raising the NOSPACE alarm",
                    ("data-bytes", _heap.DataBytes), ("limit-bytes", _heap.QuorumLimit), ("remedy", MemoryQuota.Remedy));
                await ProposeAsync(AlarmAction.Activate).ConfigureAwait(false);
            }
            else if (hadAlarm && _stores.Alarms.HasNoMemory && survey.Room > 0)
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

    private async Task StopAsync()
    {
        await handOver(local.Ending).ConfigureAwait(false);
        local.Lifetime.Fail("memory", new MemberFailedException($"{OutgrownText}: keys, leases and users take "
            + $"{ByteSize.Format(_heap.DataBytes)}, and its limit is {ByteSize.Format(_heap.DataLimit)}. The cluster continues, "
            + "and the data directory is intact. Give this member more memory, or shrink the data and then replace it"));
    }

    private Task<bool> ProposeAsync(AlarmAction action) => proposer.TryProposeAsync(new InternalRaftRequest
    {
        Alarm = new AlarmRequest { Action = action, MemberID = AlarmStore.MemoryId, Alarm = AlarmType.Nospace },
    });
}
