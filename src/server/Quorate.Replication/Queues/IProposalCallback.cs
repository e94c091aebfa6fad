using System.ComponentModel;

namespace Quorate.Server.Replication;

/// <summary>Receives the outcome of a proposal.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public interface IProposalCallback
{
    /// <summary>
    /// Whether the caller has stopped waiting. The member loop polls this at each tick, so the call needs neither a cancellation
    /// token nor a timer.
    /// </summary>
    bool IsCancelled => false;

    /// <summary>Called once, on any thread. It must not block.</summary>
    /// <param name="response">The response to the request; null if the proposal has failed with <paramref name="error"/>.</param>
    void Done(object? response, Exception? error);
}
