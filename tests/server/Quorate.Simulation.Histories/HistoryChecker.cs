namespace Quorate.Simulation.Histories;

/// <summary>
/// Checks that the operations of clients are linearizable (Herlihy and Wing 1990). The operations are sorted by the revisions in
/// their responses, and two conditions are checked. Every response must agree with the key-value store's content at its revision.
/// An operation that completed before another one started must come first.
/// </summary>
internal static class HistoryChecker
{
    /// <param name="operations">The operations, ordered by their start time.</param>
    /// <param name="changes">The store's changes, ordered by revision. The value of a deletion is null.</param>
    /// <returns>A description of each violation; empty if there is none.</returns>
    public static IReadOnlyList<string> Check(IReadOnlyList<Operation> operations, IReadOnlyList<StoredChange> changes)
    {
        var faults = new List<string>();
        var byKey = changes.GroupBy(change => change.Key).ToDictionary(group => group.Key, group => group.ToList());
        var written = changes.Where(change => change.Value is not null).ToDictionary(change => change.Value!, change => change);
        foreach (Operation operation in operations)
        {
            string? fault = operation.Answered is not null ? Explain(operation, byKey, written)
                : operation.IsRefused && operation.Value is not null && written.ContainsKey(operation.Value)
                ? "a rejected write took effect"
                : null;
            if (fault is not null)
            {
                faults.Add($"{fault}: {operation}");
            }
        }

        CheckOrder(operations, faults);
        return faults;
    }

    private static string? Explain(
        Operation operation, Dictionary<string, List<StoredChange>> byKey, Dictionary<string, StoredChange> written)
    {
        StoredChange? before = LastChange(byKey, operation.Key, operation.Kind == OperationKind.ReadInThePast
            ? operation.AtRevision
            : operation.HasChanged || operation.Kind == OperationKind.Put ? operation.Revision - 1
            : operation.Revision);
        switch (operation.Kind)
        {
            case OperationKind.Put:
            case OperationKind.PutIfUnchanged or OperationKind.Transaction when operation.HasChanged:
                if (!written.TryGetValue(operation.Value!, out StoredChange? change))
                {
                    return "an acknowledged write is lost";
                }

                if (change.Revision != operation.Revision || change.Key != operation.Key)
                {
                    return $"an acknowledged write is at revision {change.Revision} instead";
                }

                if (operation.SecondValue is { } second && written.GetValueOrDefault(second)?.Revision != operation.Revision)
                {
                    return "half of a transaction is lost";
                }

                return operation.Kind != OperationKind.Put && (before?.LiveRevision ?? 0) != operation.ExpectedRevision
                    ? $"a condition was reported true but was false, at {before}"
                    : null;
            case OperationKind.PutIfUnchanged or OperationKind.Transaction:
                return (before?.LiveRevision ?? 0) == operation.ExpectedRevision
                    ? $"a condition was reported false but was true, at {before}" : null;
            case OperationKind.Delete:
                bool existed = before?.Value is not null;
                return existed != operation.HasChanged ? $"a deletion found {operation.HasChanged}, after {before}"
                    : existed && LastChange(byKey, operation.Key, operation.Revision) is not { Value: null }
                    ? "an acknowledged deletion is lost"
                    : null;
            default:
                return before?.Value != operation.Value || (before?.LiveRevision ?? 0) != operation.ModRevision
                    ? $"a read should have found {before}" : null;
        }
    }

    /// <summary>
    /// Checks real-time order: if operation B starts after operation A has completed, B's revision must be at least A's. It must
    /// be higher than A's if B changes the store.
    /// </summary>
    private static void CheckOrder(IReadOnlyList<Operation> operations, List<string> faults)
    {
        Operation[] answered = [.. operations.Where(each => each.Answered is not null
            && each.Kind is not (OperationKind.SerializableRead or OperationKind.ReadInThePast))];
        Operation[] byBegin = [.. answered.OrderBy(each => each.Begun)];
        Operation[] byAnswer = [.. answered.OrderBy(each => each.Answered)];
        int next = 0;
        Operation? newest = null;
        foreach (Operation operation in byBegin)
        {
            for (; next < byAnswer.Length && byAnswer[next].Answered < operation.Begun; next++)
            {
                newest = newest is null || byAnswer[next].Revision > newest.Revision ? byAnswer[next] : newest;
            }

            bool mustBeNew = operation.Kind == OperationKind.Put || operation.HasChanged;
            if (newest is not null && (operation.Revision < newest.Revision
                || (mustBeNew && operation.Revision == newest.Revision)))
            {
                faults.Add($"it is ordered before an operation that had already completed, {newest}: {operation}");
            }
        }
    }

    private static StoredChange? LastChange(Dictionary<string, List<StoredChange>> byKey, string key, long revision)
    {
        if (!byKey.TryGetValue(key, out List<StoredChange>? changes))
        {
            return null;
        }

        int low = 0, high = changes.Count;
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = changes[middle].Revision <= revision ? (middle + 1, high) : (low, middle);
        }

        return low == 0 ? null : changes[low - 1];
    }
}
