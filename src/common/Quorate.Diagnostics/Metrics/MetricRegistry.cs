using System.Buffers;

namespace Quorate.Diagnostics.Metrics;

/// <summary>All metrics of a member, written sorted by name (spec 06 §15.1). Thread-safe.</summary>
internal sealed class MetricRegistry
{
    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, MetricFamily> _families = new(StringComparer.Ordinal);

    /// <summary>
    /// Says whether a series is no longer needed, given the name and the value of one of its labels, and the series itself. Such
    /// a series is dropped when the metrics are written. Metrics whose labels and values come from a callback store no series,
    /// and are not affected.
    /// </summary>
    internal Func<string, string, IMetric, bool>? IsObsolete { get; init; }

    /// <summary>Adds a counter without labels, which starts at 0.</summary>
    public Counter Counter(string name, string help) => Counters(name, help).With();

    public Gauge Gauge(string name, string help) => Gauges(name, help).With();

    /// <summary>Adds a gauge that calls a function for its value whenever it is read.</summary>
    public void Gauge(string name, string help, Func<double> read) =>
        Add(new LabeledFamily<Gauge>(name, help, MetricKind.Gauge, [], () => new Gauge(read))).With();

    /// <summary>Adds a counter that calls a function for its value whenever it is read.</summary>
    public void Counter(string name, string help, Func<double> read) =>
        Add(new LabeledFamily<Gauge>(name, help, MetricKind.Counter, [], () => new Gauge(read))).With();

    /// <summary>Adds a gauge that is always 1 and whose label contains the information.</summary>
    public void Gauge(string name, string help, string label, string value) => Gauges(name, help, label).With(value).Set(1);

    /// <summary>Adds gauges whose labels and values a function returns whenever they are read.</summary>
    public void Gauges(string name, string help, string[] labels, Func<IEnumerable<(string[] Labels, double Value)>> read) =>
        Add(new CallbackFamily(name, help, MetricKind.Gauge, labels, _ => read()));

    /// <summary>Adds gauges whose labels and values depend on the user who reads them (null if none is known).</summary>
    public void Gauges(string name, string help, string[] labels,
        Func<string?, IEnumerable<(string[] Labels, double Value)>> read) =>
        Add(new CallbackFamily(name, help, MetricKind.Gauge, labels, read));

    /// <summary>Adds counters whose labels and values a function returns whenever they are read.</summary>
    internal void Counters(string name, string help, string[] labels, Func<IEnumerable<(string[] Labels, double Value)>> read) =>
        Add(new CallbackFamily(name, help, MetricKind.Counter, labels, _ => read()));

    /// <summary>Adds counters whose labels and values depend on the user who reads them (null if none is known).</summary>
    public void Counters(string name, string help, string[] labels,
        Func<string?, IEnumerable<(string[] Labels, double Value)>> read) =>
        Add(new CallbackFamily(name, help, MetricKind.Counter, labels, read));

    public Histogram Histogram(string name, string help, double[] bounds) => Histograms(name, help, bounds).With();

    public LabeledFamily<Counter> Counters(string name, string help, params string[] labels) =>
        Add(new LabeledFamily<Counter>(name, help, MetricKind.Counter, labels, () => new Counter()));

    public LabeledFamily<Gauge> Gauges(string name, string help, params string[] labels) =>
        Add(new LabeledFamily<Gauge>(name, help, MetricKind.Gauge, labels, () => new Gauge()));

    public LabeledFamily<Histogram> Histograms(string name, string help, double[] bounds, params string[] labels) =>
        Add(new LabeledFamily<Histogram>(name, help, MetricKind.Histogram, labels, () => new Histogram(bounds)));

    /// <param name="reader">The user who has asked for the metrics; null if none is known.</param>
    public void Write(IBufferWriter<byte> output, string? reader = null)
    {
        var text = new MetricText(output, reader);
        MetricFamily[] families;
        lock (_lock)
        {
            families = [.. _families.Values];
        }

        foreach (MetricFamily family in families)
        {
            family.Write(text);
        }
    }

    private T Add<T>(T family)
        where T : MetricFamily
    {
        family.IsObsolete = IsObsolete;
        lock (_lock)
        {
            _families.Add(family.Name, family);
        }

        return family;
    }
}
