namespace Quorate.Replication.Start;

/// <summary>How one attempt to run a member has ended.</summary>
internal closed record RunOutcome
{
    /// <summary>The member serves, and its host is responsible for stopping it.</summary>
    public sealed record Serve : RunOutcome;

    public sealed record Retry(RetryReason Reason) : RunOutcome;

    /// <summary>The member was removed, keeps its data, and must not be started again.</summary>
    /// <param name="StartError">What has ended its start; null if it has served.</param>
    public sealed record Retire(Exception? StartError) : RunOutcome;

    /// <param name="StartError">What has ended its start; null if it has served.</param>
    public sealed record Fail(Exception? StartError) : RunOutcome;
}
