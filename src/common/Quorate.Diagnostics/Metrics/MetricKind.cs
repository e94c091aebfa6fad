namespace Quorate.Diagnostics.Metrics;

/// <summary>The type of a metric, as its "# TYPE" line in Prometheus' text format states it.</summary>
internal enum MetricKind
{
    Counter,
    Gauge,
    Histogram,
}
