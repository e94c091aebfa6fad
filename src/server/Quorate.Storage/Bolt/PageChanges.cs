namespace Quorate.Storage.Bolt;

/// <summary>The pages that a commit has changed.</summary>
/// <param name="Written">The first page of each new node.</param>
/// <param name="Freed">All pages that the previous state used and the new one does not, overflow pages included.</param>
internal sealed record PageChanges(ulong Transaction, IReadOnlyList<ulong> Written, IReadOnlyList<ulong> Freed);
