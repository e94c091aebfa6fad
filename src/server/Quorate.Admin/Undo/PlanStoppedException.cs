using Quorate.CommandLine;

namespace Quorate.Admin.Undo;

/// <summary>A plan whose steps belong together cannot be written as it was shown.</summary>
internal sealed class PlanStoppedException(string message) : Exception(message)
{
    public static PlanStoppedException Changed() => new("somebody has changed these keys meanwhile");

    /// <param name="step">Its action tells why it cannot be written.</param>
    public static PlanStoppedException At(UndoStep step)
    {
        string key = GoText.Quote(step.Key.Span);
        return new(step.Action switch
        {
            UndoAction.SkipLeaseEnded => $"the lease for {key} has ended",
            UndoAction.SkipDenied => $"this user may not write {key}, or another key of its lease",
            UndoAction.SkipTooLarge => $"{key} is too large for a transaction (--max-request-bytes)",
            _ => $"somebody has changed {key}{(step.Guard is { } other ? $" or {GoText.Quote(other.Key.Span)}" : "")} meanwhile",
        });
    }
}
