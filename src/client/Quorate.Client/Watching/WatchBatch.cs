namespace Quorate.Client;

/// <summary>Changes in the order of their revisions. All changes of one revision are in the same batch.</summary>
/// <param name="Revision">The watch has returned all changes up to this revision.</param>
/// <param name="Events">The changes. The list is empty if the batch only reports progress.</param>
public sealed record WatchBatch(long Revision, IReadOnlyList<WatchEvent> Events);
