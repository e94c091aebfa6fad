namespace Quorate.Fairness;

/// <summary>A call of a client, as the queues in which it waits see it. Any thread may use it.</summary>
internal interface ICall
{
    /// <summary>The account that the call is charged to; null if there is none.</summary>
    Account? Account { get; }

    /// <summary>Whether the client has cancelled the call, or its deadline has passed.</summary>
    bool IsCancelled { get; }

    /// <summary>For waits that cannot poll <see cref="IsCancelled"/>. Its first use may start a timer.</summary>
    CancellationToken CancellationToken => default;

    /// <summary>Whether the call sends the result of a write without blocking, so that the member's loops may run that.</summary>
    bool RespondsQuickly => false;

    /// <summary>Whether the call waits for a write that may be in the log even if it is cancelled, in order to undo it.</summary>
    bool NeedsOutcome => false;

    /// <summary>
    /// Notes the progress of a write, before its outcome is delivered. It runs on the member's loops, so it must not block. A
    /// write that is retried after a change of leader reaches <see cref="WritePhase.Proposed"/> again.
    /// </summary>
    /// <param name="timestamp">From <see cref="System.Diagnostics.Stopwatch.GetTimestamp"/>.</param>
    void Reached(WritePhase phase, long timestamp)
    {
    }
}
