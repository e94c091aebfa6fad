namespace Quorate.Server.Browser;

/// <summary>What a member had done and held at a moment. Counts and sums run from its start on.</summary>
internal readonly record struct LoadSample(long Timestamp, long Puts, long Ranges, long Syncs, double SyncSeconds, long Commits,
    double CommitSeconds, long Size, long Used, int Watchers, long Memory);
