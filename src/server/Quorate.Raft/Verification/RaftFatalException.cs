namespace Quorate.Raft.Verification;

/// <summary>
/// Data was lost, the host called the core in a wrong way, or another invariant of the member is violated. The member must stop:
/// continuing could damage other members (spec 08 §17).
/// </summary>
internal sealed class RaftFatalException(string message) : Exception(message)
{
    /// <summary>Whether the cause is that the log lacks committed entries which this member has acknowledged.</summary>
    internal bool LogLacksEntries { get; init; }
}
