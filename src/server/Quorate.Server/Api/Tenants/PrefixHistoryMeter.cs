using Quorate.Mvcc;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Measures how many bytes of a prefix are history, for the text of a refusal. That takes a scan, because the applier does not
/// read the values that a write replaces. The result holds until the prefix changes or is compacted, so a flood of refused writes
/// needs only one. It is thread-safe.
/// </summary>
internal sealed class PrefixHistoryMeter(Keyspace keyspace, PrefixSizeScanRunner scans)
{
    private readonly Lock _lock = new();
    private Task _scanning = Task.CompletedTask;
    private Task _worthWaiting = Task.CompletedTask;
    private volatile Result? _result;

    /// <summary>Completes when the history is known, or when it is not worth waiting longer for that.</summary>
    /// <param name="used">The bytes of the prefix, history included. Between two compactions, each change raises them.</param>
    public Task MeasureAsync(KeyRange range, long used)
    {
        lock (_lock)
        {
            if (_scanning.IsCompleted && SinceCompaction()?.Used != used)
            {
                _scanning = ScanAsync(new HistorySizeScan(keyspace, range), used);
                _worthWaiting = scans.WaitBrieflyAsync(_scanning);
            }

            return _worthWaiting;
        }
    }

    /// <summary>
    /// Returns the bytes of history in words. An outdated result is a lower bound, because only a compaction removes history.
    /// </summary>
    public string Describe(long used) => SinceCompaction() switch
    {
        null => "an unknown number",
        var result when result.Used == used => $"{result.History}",
        var result => $"at least {result.History}",
    };

    private Result? SinceCompaction() => _result is { } result && result.Compacted == keyspace.CompactedRevision ? result : null;

    private async Task ScanAsync(HistorySizeScan scan, long used)
    {
        if (await scans.RunAsync(scan, beginsAtOnce: true).ConfigureAwait(false) && !scan.SawReplacement)
        {
            _result = new Result(scan.Compacted, used, scan.HistoryBytes);
        }
    }

    private sealed record Result(long Compacted, long Used, long History);
}
