namespace Quorate.Server.Browser;

/// <summary>The load of a member at one moment. Counts and sums are totals since the member started.</summary>
internal readonly record struct LoadSample(long Timestamp, long Puts, long Ranges, long Syncs, double SyncSeconds, long Commits,
    double CommitSeconds, long Size, long Used, int Watchers, long Memory);
