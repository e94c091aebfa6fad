namespace Quorate.Diagnostics.Metrics;

/// <summary>A number that only grows. Thread-safe.</summary>
internal sealed class Counter : IMetric
{
    private long _value;

    public long Value => Volatile.Read(ref _value);

    public void Add(long count = 1) => Interlocked.Add(ref _value, count);

    public void Write(MetricText text, string name, string labels) => text.Line(name, "", labels, Value);
}
