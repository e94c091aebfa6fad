namespace Quorate.Simulation.Histories;

/// <summary>What an operation means for one key: what it must find, and what it leaves.</summary>
/// <param name="Ended">The end of time for one that has no answer: it may take effect at any later time, or never.</param>
/// <param name="Written">The value that it leaves; null if it leaves none.</param>
/// <param name="Revision">Of the written value, by which conditional puts name it.</param>
internal sealed record KeyStep(string Key, TimeSpan Begun, TimeSpan Ended, StepKind Kind, string? Written, long Revision,
    string? Found, long Expected)
{
    public bool MayBeLeftOut => Ended == TimeSpan.MaxValue;

    /// <summary>The steps of an operation; none if it did nothing that can be said.</summary>
    /// <param name="revisions">Of all values that were ever in the store.</param>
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

    /// <summary>Whether the step can be at a state of the key, and the state after it; null stands for no value.</summary>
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
