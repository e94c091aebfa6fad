namespace Quorate.Storage.Bolt;

/// <summary>The durations of the phases of a commit.</summary>
/// <param name="Merging">Merging nodes that have become too small with their neighbours.</param>
/// <param name="Filling">Splitting the changed nodes and encoding them as pages.</param>
/// <param name="Writing">Writing the pages and syncing the file.</param>
internal readonly record struct BoltCommitTimes(TimeSpan Merging, TimeSpan Filling, TimeSpan Writing);
