using System.Buffers;
using System.Globalization;
using System.Text;

namespace Quorate.Diagnostics.Metrics;

/// <summary>Writes the Prometheus text format 0.0.4.</summary>
internal sealed class MetricText(IBufferWriter<byte> output, string? reader = null)
{
    /// <summary>The user who has asked for the metrics; null if none is known.</summary>
    public string? Reader => reader;

    public void Head(string name, string help, MetricKind kind)
    {
        string type = kind switch
        {
            MetricKind.Counter => "counter",
            MetricKind.Gauge => "gauge",
            _ => "histogram",
        };
        Encoding.UTF8.GetBytes($"# HELP {name} {help}\n# TYPE {name} {type}\n", output);
    }

    public void Line(string name, string suffix, string labels, double value) =>
        Line(name, suffix, labels, GoFloat.Format(value));

    /// <summary>
    /// Writes a line with an integer. Only a histogram's counts have a suffix (_bucket or _count), and they are printed with all
    /// digits. Without a suffix the value is a counter's, which is formatted like a Go float and may get an exponent.
    /// </summary>
    public void Line(string name, string suffix, string labels, long value) => Line(name, suffix, labels,
        suffix.Length > 0 ? value.ToString(CultureInfo.InvariantCulture) : GoFloat.Format(value));

    private void Line(string name, string suffix, string labels, string value) =>
        Encoding.UTF8.GetBytes(labels.Length == 0 ? $"{name}{suffix} {value}\n" : $"{name}{suffix}{{{labels}}} {value}\n",
            output);
}
