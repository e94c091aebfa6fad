namespace Quorate.Server.Operations.Metrics;

/// <summary>The type that a metric announces.</summary>
public enum MetricKind
{
    Counter,
    Gauge,
    Histogram,
}
