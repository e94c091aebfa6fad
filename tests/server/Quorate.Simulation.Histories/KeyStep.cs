namespace Quorate.Simulation.Histories;

/// <summary>The effect of an operation on one key: the state that it requires, and the state that it leaves.</summary>
/// <param name="Ended">TimeSpan.MaxValue if there was no response: the step may take effect at any later time, or never.</param>
/// <param name="Written">The value that the step writes; null if it writes none.</param>
/// <param name="Revision">The revision of the written value, which conditional puts compare against.</param>
internal sealed record KeyStep(string Key, TimeSpan Begun, TimeSpan Ended, StepKind Kind, string? Written, long Revision,
    string? Found, long Expected)
{
    public bool MayBeLeftOut => Ended == TimeSpan.MaxValue;

    /// <summary>
    /// Splits an operation into its effects on single keys. Returns nothing if the operation is irrelevant to the linearizability
    /// check.
    /// </summary>
    /// <param name="revisions">The revision of each value that was ever stored.</param>
    public static IEnumerable<KeyStep> Of(Operation operation, IReadOnlyDictionary<string, long> revisions)
    {
        if (operation.Kind is OperationKind.SerializableRead or OperationKind.ReadInThePast || operation.IsRefused)
        {
            yield break;
        }

        bool isWrite = operation.Kind is OperationKind.Put or OperationKind.PutIfUnchanged or OperationKind.Transaction;
        long revision = isWrite ? revisions.GetValueOrDefault(operation.Value!) : 0;
        if (operation.Answered is null && operation.Kind != OperationKind.Delete && revision == 0)
        {
            yield break;
        }

        var step = new KeyStep(operation.Key, operation.Begun, operation.Answered ?? TimeSpan.MaxValue, operation.Kind switch
        {
            OperationKind.Put => StepKind.Put,
            OperationKind.Delete => operation.Answered is null ? StepKind.DeleteAnything : operation.HasChanged ? StepKind.Delete
                : StepKind.FindNothing,
            OperationKind.Read => StepKind.Read,
            _ => operation.HasChanged || operation.Answered is null ? StepKind.PutIfUnchanged : StepKind.FindChanged,
        }, operation.Value, revision, operation.Value, operation.ExpectedRevision);
        yield return step;
        if (operation.Kind == OperationKind.Transaction && step.Kind == StepKind.PutIfUnchanged)
        {
            yield return step with { Key = operation.SecondKey!, Kind = StepKind.Put, Written = operation.SecondValue };
        }
    }

    /// <summary>
    /// Returns whether this operation can take effect in the given state of the key, and outputs the key's new state. A null
    /// state means that the key does not exist.
    /// </summary>
    public bool TryApply(KeyStep? state, out KeyStep? after)
    {
        after = state;
        switch (Kind)
        {
            case StepKind.Put:
                after = this;
                return true;
            case StepKind.PutIfUnchanged:
                after = this;
                return (state?.Revision ?? 0) == Expected;
            case StepKind.FindChanged:
                return (state?.Revision ?? 0) != Expected;
            case StepKind.Delete:
                after = null;
                return state is not null;
            case StepKind.DeleteAnything:
                after = null;
                return true;
            case StepKind.FindNothing:
                return state is null;
            default:
                return state?.Written == Found;
        }
    }
}
