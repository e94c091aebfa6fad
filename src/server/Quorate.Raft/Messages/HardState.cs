namespace Quorate.Raft.Messages;

/// <summary>
/// The state that must survive a crash in addition to the log (spec 08 §1.1). Term and vote must be durable before any message
/// that depends on them is sent. The commit index may lag behind.
/// </summary>
internal readonly record struct HardState(ulong Term, ulong Vote, ulong Commit)
{
    public bool IsEmpty => this == default;
}
