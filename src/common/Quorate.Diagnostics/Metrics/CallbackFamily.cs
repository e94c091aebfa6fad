namespace Quorate.Diagnostics.Metrics;

/// <summary>Metrics whose labels and values a function returns whenever they are read, given the user who reads.</summary>
internal sealed class CallbackFamily(string name, string help, MetricKind kind, string[] labelNames,
    Func<string?, IEnumerable<(string[] Labels, double Value)>> read)
    : MetricFamily(name, help, kind)
{
    public override void Write(MetricText text)
    {
        (string Labels, double Value)[] series = [.. read(text.Reader)
            .Select(one => (Metrics.Labels.Text(Name, labelNames, one.Labels), one.Value))];
        if (series.Length == 0)
        {
            return;
        }

        text.Head(Name, Help, Kind);
        foreach ((string labels, double value) in series.OrderBy(one => one.Labels, StringComparer.Ordinal))
        {
            text.Line(Name, "", labels, value);
        }
    }
}
