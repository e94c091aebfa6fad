using System.Collections.Concurrent;

namespace Quorate.Diagnostics.Metrics;

/// <summary>
/// The time series of one metric, which differ in their labels. A series exists from its first use on. Labels are printed in the
/// order of their names in the constructor, and their values must be given in that order.
/// </summary>
internal sealed class LabeledFamily<TMetric>(string name, string help, MetricKind kind, string[] labelNames, Func<TMetric> create)
    : MetricFamily(name, help, kind)
    where TMetric : class, IMetric
{
    private readonly ConcurrentDictionary<string, (string[] Values, TMetric Metric)> _series = new(StringComparer.Ordinal);

    public IEnumerable<TMetric> Series => _series.Values.Select(series => series.Metric);

    /// <summary>
    /// Returns the series for these label values, and creates it if necessary. Each call formats the labels, so code that counts
    /// often should keep the result.
    /// </summary>
    public TMetric With(params ReadOnlySpan<string> values)
    {
        string labels = Labels.Text(Name, labelNames, values);
        return _series.TryGetValue(labels, out (string[] Values, TMetric Metric) known) ? known.Metric
            : _series.GetOrAdd(labels, (values.ToArray(), create())).Metric;
    }

    public void Remove(params ReadOnlySpan<string> values) => _series.TryRemove(Labels.Text(Name, labelNames, values), out _);

    public override void Write(MetricText text)
    {
        bool hasHead = false;
        foreach ((string labels, (string[] values, TMetric metric)) in
            _series.ToArray().OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            if (IsObsolete is { } isObsolete && labelNames.Where((label, at) => isObsolete(label, values[at], metric)).Any())
            {
                _series.TryRemove(labels, out _);
                continue;
            }

            if (!hasHead)
            {
                text.Head(Name, Help, Kind);
                hasHead = true;
            }

            metric.Write(text, Name, labels);
        }
    }
}
