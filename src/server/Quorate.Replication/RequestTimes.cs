using System.Collections.Concurrent;
using Quorate.Diagnostics.Metrics;
using Quorate.Protocol;
using Quorate.Replication.Metrics;

namespace Quorate.Replication;

/// <summary>Durations of whole requests, including consensus, by request type (spec 06 §15.2; since 3.7).</summary>
internal sealed class RequestTimes(MemberMetrics metrics)
{
    private readonly ConcurrentDictionary<(string Type, bool IsSuccess), Histogram> _others = new();
    private readonly Histogram _puts = metrics.RequestTimes("Put", true);
    private readonly Histogram _txns = metrics.RequestTimes("Txn", true);

    public Histogram Ranges { get; } = metrics.RequestTimes("Range", true);

    public Histogram FailedRanges { get; } = metrics.RequestTimes("Range", false);

    public Histogram ReadTxns { get; } = metrics.RequestTimes("ReadonlyTxn", true);

    internal Histogram FailedReadTxns { get; } = metrics.RequestTimes("ReadonlyTxn", false);

    public Histogram Of(InternalRaftRequest request, bool isSuccess)
    {
        if (isSuccess && request.Put is not null)
        {
            return _puts;
        }

        if (isSuccess && request.Txn is not null)
        {
            return _txns;
        }

        string name = RequestName.Of(request);
        return _others.GetOrAdd((name == "unknown" ? "Unknown" : name, isSuccess), key =>
            metrics.RequestTimes(key.Type, key.IsSuccess));
    }
}
