namespace Quorate.Storage.Bolt;

/// <summary>The pages that a commit has changed.</summary>
/// <param name="Written">The first page of each new node.</param>
/// <param name="Freed">All pages that the new state no longer uses.</param>
internal sealed record PageChanges(ulong Transaction, IReadOnlyList<ulong> Written, IReadOnlyList<ulong> Freed);
