using Quorate.Raft;
using Quorate.Replication.Loop;

namespace Quorate.Server.Replication;

/// <summary>Reactions to the events of the member loop.</summary>
public sealed partial class Member : ILoopOwner
{
    /// <summary>How long a member still answers its peers after it has applied its own removal.</summary>
    private static readonly TimeSpan s_lingerAfterRemoval = TimeSpan.FromSeconds(1);

    public void RaiseNoSpace() => _tickTasks.RaiseNoSpace();

    EtcdException? ILoopOwner.CheckChange(ConfChangeV2 change) => CheckProposedChange(_loop.Node, change);

    bool ILoopOwner.IsNewcomer => _admission.IsNewcomer;

    void ILoopOwner.HandleTick()
    {
        _tickTasks.Tick();
        _watchdog.Tick(_loop.Node);
    }

    void ILoopOwner.HandleLeaderChange(ulong leader) => LeaderChanged?.Invoke(leader);

    void ILoopOwner.BeginLeading() => _tickTasks.BeginLeading();

    void ILoopOwner.HandleRemoval() => _ = EndRemovedAsync(s_lingerAfterRemoval);

    void ILoopOwner.HandleClusterVersion() => _tickTasks.UpdateStorageVersion();
}
