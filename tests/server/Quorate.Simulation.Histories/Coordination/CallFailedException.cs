namespace Quorate.Simulation.Histories.Coordination;

/// <summary>A call has failed or was cancelled. It may have taken effect.</summary>
internal sealed class CallFailedException(Exception cause) : Exception(cause.Message, cause)
{
    /// <summary>Whether the member is known to have finished the call while nothing kept it from writing.</summary>
    public bool CouldCleanUp { get; init; }
}
