using System.Collections.Concurrent;
using System.ComponentModel;
using Quorate.Diagnostics.Metrics;

namespace Quorate.Server.Operations.Metrics;

/// <summary>
/// The time series of one metric, which differ in their labels. A series exists from its first use on. Label names are sorted,
/// and values have the same order.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class LabeledFamily<TMetric>(string name, string help, MetricKind kind, string[] labelNames, Func<TMetric> create)
    : MetricFamily(name, help, kind)
    where TMetric : class, IMetric
{
    private readonly ConcurrentDictionary<string, TMetric> _series = new(StringComparer.Ordinal);

    public IEnumerable<TMetric> Series => _series.Values;

    /// <summary>Returns the series for these label values. Code that counts often should keep the result.</summary>
    public TMetric With(params ReadOnlySpan<string> values) =>
        _series.GetOrAdd(Labels.Text(Name, labelNames, values), _ => create());

    public void Remove(params ReadOnlySpan<string> values) => _series.TryRemove(Labels.Text(Name, labelNames, values), out _);

    public override void Write(MetricText text)
    {
        if (_series.IsEmpty)
        {
            return;
        }

        text.Head(Name, Help, Kind);
        foreach ((string labels, TMetric metric) in _series.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            metric.Write(text, Name, labels);
        }
    }
}
