using Quorate.Mvcc;
using Quorate.Protocol;

namespace Quorate.Server.Api.Tenants;

/// <summary>
/// Limits the bytes under a prefix. All revisions that are not compacted count, because they fill the database too. Each change
/// is added to a running sum. A background scan computes the sum when it is first needed, and again after a compaction or a
/// snapshot has made it outdated.
/// </summary>
internal sealed class PrefixByteLimit(StoredLimit role, Keyspace keyspace, PrefixSizeScanRunner scans) : ActiveLimit(role)
{
    private readonly Lock _lock = new();
    private readonly KeyRange _range = new(role.Subject.ToByteArray(), KeyRanges.EndOfPrefix(role.Subject.Span));
    private readonly PrefixHistoryMeter _history = new(keyspace, scans);

    /// <summary>
    /// The running scan, or else the last one. It is null before the first scan, and again after a snapshot has replaced the
    /// database.
    /// </summary>
    private HistorySizeScan? _scan;
    private Task _scanning = Task.CompletedTask;
    private Task _worthWaiting = Task.CompletedTask;
    private bool _isKnown;

    /// <summary>
    /// The bytes under the prefix up to the revision of the latest scan. While that scan runs, or if it has failed, this is an
    /// estimate: the previous value plus the changes up to that revision.
    /// </summary>
    private long _older;

    /// <summary>The bytes of the changes under the prefix after the revision of <see cref="_scan"/>.</summary>
    private long _newer;
    private long _largestReserved;

    public override long Used
    {
        get
        {
            lock (_lock)
            {
                ScanIfOutdated();
                return _older + _newer;
            }
        }
    }

    public override bool IsUnknown => !Volatile.Read(ref _isKnown);

    protected override string Rule
    {
        get
        {
            long used = Used;
            return $"is limited to {Role.Max} bytes and has {used}, of which {_history.Describe(used)} are history; overwritten "
                + "and deleted values count until etcdctl compact or --auto-compaction-retention frees them";
        }
    }

    public override Task PrepareRefusalAsync() => _history.MeasureAsync(_range, Used);

    public override Task RefreshAsync()
    {
        lock (_lock)
        {
            ScanIfOutdated();
            return _worthWaiting;
        }
    }

    /// <summary>
    /// Adds the size of a put or a deletion under the prefix to the running sum. It is called as the change is applied.
    /// </summary>
    public void Add(long revision, Change change)
    {
        lock (_lock)
        {
            // Skip a revision that the scan covers. A revision becomes readable before it is reported here, so a scan that has
            // just begun may already include it.
            _newer += revision > (_scan?.Revision ?? 0) ? HistorySizeScan.SizeOf(change) : 0;
        }
    }

    /// <summary>
    /// Marks the sum as unknown because a snapshot has replaced the database, so that its next use starts a new scan. The old sum
    /// serves as an estimate until that scan ends.
    /// </summary>
    public void Forget()
    {
        lock (_lock)
        {
            _scan = null;
            _scanning = Task.CompletedTask;
            _isKnown = false;
        }
    }

    public override void Reserve(LimitReservation claim)
    {
        _largestReserved = Math.Max(_largestReserved, claim.Cost);
        base.Reserve(claim);
    }

    public override void Release(LimitReservation claim)
    {
        base.Release(claim);
        _largestReserved = Reserved == 0 ? 0 : _largestReserved;
    }

    protected override long CostOf(PutRequest put)
    {
        if (!_range.Contains(put.Key.Span))
        {
            return 0;
        }

        // With ignore_value, the key's current value is stored once more. A pending write may replace that value first, so assume
        // at least the size of the largest pending one.
        return put.IgnoreValue
            ? Math.Max(HistorySizeScan.SizeOf(put.Key.Length, keyspace.ValueLengthOf(put.Key.Span)), _largestReserved)
            : HistorySizeScan.SizeOf(put.Key.Length, put.Value.Length);
    }

    private void ScanIfOutdated()
    {
        if (_scanning.IsCompleted && _scan?.Compacted != keyspace.CompactedRevision)
        {
            _scan = new HistorySizeScan(keyspace, _range);
            _older += _newer;
            _newer = 0;
            _scanning = ScanAsync(_scan);
            _worthWaiting = scans.WaitBrieflyAsync(_scanning);
        }
    }

    private async Task ScanAsync(HistorySizeScan scan)
    {
        bool isComplete = await scans.RunAsync(scan).ConfigureAwait(false);
        lock (_lock)
        {
            if (scan == _scan)
            {
                _older = isComplete ? scan.Bytes : _older;
                _isKnown = true;
            }
        }
    }
}
