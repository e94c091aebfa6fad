namespace Quorate.Mvcc;

/// <summary>How far a compaction has come.</summary>
/// <param name="Read">The bytes of the rows that its scan has read.</param>
/// <param name="Unread">An estimate of the bytes that the scan has yet to read; 0 once it is complete.</param>
/// <param name="Cleaned">Roughly the share of the index that was cleaned after the scan, from 0 to 1.</param>
/// <param name="HasSuccessor">Whether another compaction waits for this one.</param>
internal readonly record struct CompactionProgress(long Read, long Unread, double Cleaned = 0, bool HasSuccessor = false);
