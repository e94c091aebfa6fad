namespace Quorate.Simulation.Histories;

/// <summary>
/// Looks for an order of the operations on each key that explains every answer and respects real time, by trying (Wing and Gong
/// 1993) with a memory of what was tried (Lowe 2017). Unlike <see cref="HistoryChecker"/> it does not rely on the revisions
/// in answers. It uses only those of stored values: for their order, and for the write that a conditional put names.
/// </summary>
public static class Linearizability
{
    /// <param name="operations">Reads that were not asked to be linearizable are left out.</param>
    /// <param name="changes">What the store went through: it tells which unanswered writes took effect.</param>
    /// <returns>One line for each key whose operations have no such order.</returns>
    public static IReadOnlyList<string> Check(IReadOnlyList<Operation> operations, IReadOnlyList<StoredChange> changes)
    {
        var revisions = changes.Where(change => change.Value is not null)
            .ToDictionary(change => change.Value!, change => change.Revision);
        var byKey = new SortedDictionary<string, List<KeyStep>>(StringComparer.Ordinal);
        foreach (Operation operation in operations)
        {
            foreach (KeyStep step in KeyStep.Of(operation, revisions))
            {
                (byKey.TryGetValue(step.Key, out List<KeyStep>? steps) ? steps : byKey[step.Key] = []).Add(step);
            }
        }

        return [.. byKey.Where(pair => !new LinearizationSearch(pair.Value).Succeeds())
            .Select(pair => $"the {pair.Value.Count} operations on {pair.Key} have no linearization")];
    }
}
