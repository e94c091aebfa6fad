namespace Quorate.Server.Browser;

/// <summary>
/// The load of a member at one moment. Puts, ranges, WAL syncs, database commits and the seconds of the last two are totals since
/// the member started. The database's size and its used part, the watchers and the process's resident memory are current values,
/// with sizes in bytes.
/// </summary>
internal readonly record struct LoadSample(long Timestamp, long Puts, long Ranges, long Syncs, double SyncSeconds, long Commits,
    double CommitSeconds, long Size, long Used, int Watchers, long Memory);
