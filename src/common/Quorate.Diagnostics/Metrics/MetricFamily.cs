namespace Quorate.Diagnostics.Metrics;

/// <summary>A metric with all its time series, whatever their type.</summary>
internal abstract class MetricFamily(string name, string help, MetricKind kind)
{
    public string Name => name;

    public string Help => help;

    public MetricKind Kind => kind;

    /// <inheritdoc cref="MetricRegistry.IsObsolete"/>
    internal Func<string, string, IMetric, bool>? IsObsolete { get; set; }

    /// <summary>Writes the series sorted by their labels. Without any series, writes nothing.</summary>
    public abstract void Write(MetricText text);
}
