using Grpc.Core;
using Quorate.Diagnostics.Metrics;

namespace Quorate.Replication.Metrics;

/// <summary>The metrics of one gRPC method.</summary>
internal sealed class MethodMetrics(bool isUnary, Counter started, Counter[] handled, Counter received, Counter sent,
    Histogram? times)
{
    internal const int CodeCount = 17;

    public bool IsUnary => isUnary;

    public Counter Started => started;

    /// <summary>Number of messages from clients.</summary>
    public Counter Received => received;

    public Counter Sent => sent;

    /// <summary>Number of calls that have started and not ended.</summary>
    public long Running => started.Value - handled.Sum(counter => counter.Value);

    public void End(StatusCode code, long startTimestamp)
    {
        handled[(int)code is >= 0 and < CodeCount and var known ? known : (int)StatusCode.Unknown].Add();
        times?.ObserveSince(startTimestamp);
    }
}
