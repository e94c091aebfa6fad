using System.ComponentModel;

namespace Quorate.Server.Operations.Metrics;

/// <summary>The type of a metric, as its "# TYPE" line in Prometheus' text format states it.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum MetricKind
{
    Counter,
    Gauge,
    Histogram,
}
