namespace Quorate.Fairness;

/// <summary>A client's call, with the properties that the queues in which it waits need to know. Any thread may use it.</summary>
internal interface IQueuedCall
{
    /// <summary>The account that the call is charged to; null if there is none.</summary>
    Account? Account { get; }

    /// <summary>
    /// Whether the call should be given up, usually because the client has cancelled it or its deadline has passed.
    /// </summary>
    bool IsCancelled { get; }

    /// <summary>
    /// A token for waits that cannot poll <see cref="IsCancelled"/>. Its first use may start a timer for the deadline.
    /// </summary>
    CancellationToken CancellationToken => default;

    /// <summary>
    /// Whether the code that sends the result of a write never blocks. If so, the member's loops may run that code directly,
    /// instead of passing it to another thread.
    /// </summary>
    bool RespondsQuickly => false;

    /// <summary>
    /// Whether the call needs the outcome of its write even after it was cancelled. The write may be in the log already, and the
    /// call then has to undo it.
    /// </summary>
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
