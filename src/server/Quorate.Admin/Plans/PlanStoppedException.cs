using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Plans;

/// <summary>A plan whose steps belong together cannot be written as it was shown.</summary>
internal class PlanStoppedException(string message) : Exception(message)
{
    public static PlanStoppedException Changed() => new("somebody has changed these keys meanwhile");

    /// <summary>Somebody else has deleted the source of a renamed key, which would survive that under its new name.</summary>
    /// <param name="others">The number of further such keys, as far as it is known.</param>
    public static PlanStoppedException AtCopyOfDeleted(KeyValue source, KeyValue copy, long others = 0) => new(
        $"somebody has deleted {GoText.Quote(source.Key.Span)} meanwhile, and its copy {GoText.Quote(copy.Key.Span)} remains"
        + DescribeOthers(others));

    /// <param name="step">Its action tells why it cannot be written.</param>
    public static PlanStoppedException At(PlanStep step)
    {
        string key = GoText.Quote(step.Key.Span);
        return new(step.Action switch
        {
            PlanAction.SkipLeaseEnded => $"the lease for {key} has ended",
            PlanAction.SkipDenied => $"this user may not write {key}, or another key of its lease",
            PlanAction.SkipTooLarge => $"{key} is too large for a transaction (--max-request-bytes)",
            _ => $"somebody has changed {key}{(step.Guard is { } other ? $" or {GoText.Quote(other.Key.Span)}" : "")} meanwhile",
        });
    }

    private static string DescribeOthers(long count) =>
        count == 0 ? "" : $". The same holds for {ValueText.Keys(count)} after it";
}
