using Quorate.Raft;
using Quorate.Raft.Messages;

namespace Quorate.Replication.Loop;

/// <summary>What the member loop asks of the member. The loop calls these methods itself, so none of them may block.</summary>
internal interface ILoopCallbacks
{
    /// <summary>
    /// Whether this member is new: its log had no entry from an elected leader when it started, and it has applied none since.
    /// Such a member cannot tell by itself whether its id has run before and lost its data.
    /// </summary>
    bool IsNewcomer { get; }

    /// <summary>Checks a membership change that is about to be proposed; returns null if the current members allow it.</summary>
    EtcdException? CheckChange(RaftNode node, ConfChange change);

    void HandleTick(RaftNode node);

    /// <param name="leader">The id of the new leader; 0 for none.</param>
    void HandleLeaderChange(ulong leader);

    /// <summary>Called when this member leads and has applied the first entry of its term.</summary>
    void BeginLeading();

    /// <summary>Called when this member has applied its own removal.</summary>
    void HandleRemoval();

    /// <summary>Called when this member has applied a cluster version.</summary>
    void HandleClusterVersion();

    /// <inheritdoc cref="Running.Member.RaiseNoSpace"/>
    void RaiseNoSpace();
}
