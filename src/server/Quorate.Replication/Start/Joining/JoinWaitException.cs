namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Thrown by a step of joining that cannot be taken yet. The <see cref="JoinRetryLoop"/> logs the reason, pauses, and tries
/// again.
/// </summary>
/// <param name="message">What the member waits for, as a constant line of the log.</param>
/// <param name="cause">The details of what was observed, such as addresses and errors.</param>
/// <param name="remedy">What an operator can do if the wait lasts; null if there is no advice.</param>
/// <param name="mayLackQuorum">
/// Whether the logged remedy also says what to do about a lost quorum. <see cref="Explanation"/> omits that part, because the
/// status output, which shows it, judges the quorum itself.
/// </param>
internal sealed class JoinWaitException(string message, string cause, string? remedy = null, bool mayLackQuorum = false)
    : Exception(message)
{
    /// <summary>Whether waiting alone cannot help.</summary>
    public bool NeedsOperator { get; private init; }

    /// <summary>Whether the member is a spare, for which waiting is the normal state.</summary>
    public bool IsSpare { get; private init; }

    public bool MayLackQuorum => mayLackQuorum;

    public string Cause => cause;

    /// <summary>
    /// A joining member cannot tell a lost quorum from a busy host, its own included, on which its calls time out. So it does not
    /// advise a recovery, which stops the cluster, and leaves that to the status.
    /// </summary>
    public string? Remedy => !mayLackQuorum ? remedy
        : $"{remedy}{(remedy is null ? "" : ", or ")}start the missing members. `etcdctl member status` tells whether the "
            + "cluster has lost its quorum, and how to recover it";

    /// <summary>The cause and the remedy as one text for the status output, without the advice about a lost quorum.</summary>
    public string Explanation => remedy is null ? cause : $"{cause}. {char.ToUpperInvariant(remedy[0])}{remedy[1..]}";

    public static JoinWaitException AsSpare(string cause) => new("waiting as a spare", cause) { IsSpare = true };

    /// <param name="reason">Why waiting alone cannot help, as the end of a constant line of the log.</param>
    public static JoinWaitException ForOperator(string reason, string cause, string? remedy) =>
        new($"waiting for an operator, because {reason}", cause, remedy) { NeedsOperator = true };
}
