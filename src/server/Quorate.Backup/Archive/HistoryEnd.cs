namespace Quorate.Backup.Archive;

/// <summary>How far a cluster was followed.</summary>
/// <param name="Revision">The last one that was received.</param>
/// <param name="Time">When the cluster had no later one.</param>
/// <param name="Term">The highest term that was seen.</param>
/// <param name="Last">The changes of the last revision; without a revision if none were received.</param>
internal sealed record HistoryEnd(long Revision, DateTimeOffset Time, ulong Term, RevisionFingerprint Last);
