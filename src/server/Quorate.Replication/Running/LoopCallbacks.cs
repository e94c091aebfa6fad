using Quorate.Raft;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Loop;
using Quorate.Replication.Requests;
using Quorate.Replication.Upkeep;
using Quorate.Replication.Upkeep.Alarms;
using Quorate.Replication.Upkeep.Polling;

namespace Quorate.Replication.Running;

/// <summary>Passes the events of the member loop to the parts that react to them.</summary>
internal sealed class LoopCallbacks(MemberContext local, TickTasks tasks, LostDataCheck lostData, RemovalCheck removal,
    NoSpaceAlarm alarm, MemoryAlarm memory) : ILoopCallbacks
{
    /// <summary>How long a member still answers its peers after it has applied its own removal.</summary>
    private static readonly TimeSpan s_lingerAfterRemoval = TimeSpan.FromSeconds(1);

    private readonly MembershipChangeCheck _membership = new(local);

    public event Action<ulong>? LeaderChanged;

    public bool IsNewcomer => lostData.IsNewcomer;

    public EtcdException? CheckChange(RaftNode node, ConfChange change) => _membership.CheckProposed(node, change);

    public void HandleTick(RaftNode node)
    {
        tasks.Tick(node);
        alarm.Tick();
        memory.Tick();
    }

    public void HandleLeaderChange(ulong leader) => LeaderChanged?.Invoke(leader);

    public void BeginLeading() => tasks.BeginLeading();

    public void HandleRemoval() => removal.BeginEnd(s_lingerAfterRemoval);

    public void HandleClusterVersion() => tasks.HandleClusterVersion();

    public void RaiseNoSpace() => alarm.Raise();
}
