namespace Quorate.Simulation.Histories;

/// <summary>
/// For each key, searches for a sequential order of its operations that is consistent with every response and with real time. The
/// search backtracks (Wing and Gong 1993) and remembers visited states (Lowe 2017). Unlike <see cref="HistoryChecker"/>, it does
/// not trust the revisions in responses. It uses only the revisions of stored values, to order the writes and to evaluate
/// conditional puts.
/// </summary>
internal static class Linearizability
{
    /// <param name="operations">The operations of all clients. Reads that were not requested as linearizable are ignored.</param>
    /// <param name="changes">All puts and deletions that were applied. They show whether an unanswered write took effect.</param>
    /// <returns>One message for each key whose operations are not linearizable.</returns>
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
