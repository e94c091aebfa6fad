namespace Quorate.Client.Connections;

/// <summary>
/// What the client can conclude from an error. An error without any trait leaves the outcome open: the request may have been
/// applied, or may still be applied later.
/// </summary>
[Flags]
internal enum ErrorTraits
{
    None = 0,

    /// <summary>The request may have had an effect before the error, but it cannot have one later.</summary>
    Settled = 1 << 0,

    /// <summary>The request has changed nothing, and never will.</summary>
    Refused = (1 << 1) | Settled,

    /// <summary>The same call may succeed later.</summary>
    Transient = 1 << 2,

    /// <summary>The client itself retries the call if it is safe to repeat, at another member if possible.</summary>
    Retryable = (1 << 3) | Transient,

    /// <summary>A watch whose stream fails with this error is resumed on a new stream, instead of failing.</summary>
    Resumable = 1 << 4,

    /// <summary>The member, or the network path to it, has failed. Reads are retried, and watches are resumed.</summary>
    Outage = Retryable | Resumable,

    /// <summary>This member refuses the call because it is a learner or its data has diverged. Another may serve it.</summary>
    TurnedAway = (1 << 5) | Refused | Retryable,

    /// <summary>The token is missing, expired or outdated.</summary>
    StaleToken = (1 << 6) | Refused,

    /// <summary>The user lacks a permission.</summary>
    Denied = (1 << 7) | Refused,

    /// <summary>The request was refused because a configured limit is reached, or the member lacks memory.</summary>
    Shortage = (1 << 8) | Refused,

    /// <summary>A request or a response exceeds the size limit of one side, or this client's free memory.</summary>
    TooLarge = 1 << 9,
}
