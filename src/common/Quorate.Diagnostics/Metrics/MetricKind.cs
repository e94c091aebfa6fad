using System.ComponentModel;

namespace Quorate.Server.Operations.Metrics;

/// <summary>The type that a metric announces.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum MetricKind
{
    Counter,
    Gauge,
    Histogram,
}
