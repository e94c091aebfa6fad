namespace Quorate.Diagnostics.Metrics;

/// <summary>One time series of a metric: its value for one combination of labels.</summary>
internal interface IMetric
{
    /// <summary>Writes the lines of this series in Prometheus' text format.</summary>
    void Write(MetricText text, string name, string labels);
}
