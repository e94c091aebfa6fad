using System.Buffers;
using System.Globalization;
using System.Text;
using Quorate.Diagnostics.Metrics;
using Quorate.Replication.Metrics;

namespace Quorate.Replication;

/// <summary>
/// The metrics of a member, with etcd's names and labels (spec 06 §15). The code that does the work updates the counters; once it
/// has looked a counter up, that neither allocates nor locks. Values that the member has anyway are read when the metrics are
/// requested.
/// </summary>
internal sealed partial class MemberMetrics
{
    private readonly MetricRegistry _registry;
    private readonly LabeledFamily<Counter> _reads;
    private readonly Gauge _reading;

    /// <param name="isExtensive">Whether to include histograms of the durations of gRPC calls.</param>
    public MemberMetrics(bool isExtensive = false)
    {
        _registry = new MetricRegistry { IsObsolete = IsOfRemovedMember };
        _registry.Gauge("etcd_server_go_version", "Which version of the runtime is in use, as label, with the value 1.",
            "server_go_version", Environment.Version.ToString());
        RegisterServer();
        RegisterStorage();
        RegisterNetwork();
        Grpc = new GrpcMetrics(_registry, isExtensive);
        _reads = _registry.Counters("promhttp_metric_handler_requests_total", "Metric scrapes, by status.",
            "code");
        _reading = _registry.Gauge("promhttp_metric_handler_requests_in_flight", "Metric scrapes in flight.");
        foreach (string code in (string[])["200", "500", "503"])
        {
            _ = _reads.With(code);
        }

        ProcessMetrics.Register(_registry);
    }

    /// <summary>Metrics of gRPC calls.</summary>
    public GrpcMetrics Grpc { get; }

    internal MetricRegistry Registry => _registry;

    /// <summary>Tells whether an id is that of a removed member.</summary>
    public Func<ulong, bool> IsRemoved { get; set; } = _ => false;

    /// <summary>Adds the state of feature gates.</summary>
    public void AttachFeatures(IEnumerable<(string Name, bool IsBeta, bool IsEnabled)> gates)
    {
        LabeledFamily<Gauge> family = _registry.Gauges("etcd_server_feature_enabled",
            "Whether a feature is on: 1 if so, else 0.", "name", "stage");
        foreach ((string name, bool isBeta, bool isEnabled) in gates)
        {
            family.With(name, isBeta ? "BETA" : "ALPHA").Set(isEnabled ? 1 : 0);
        }
    }

    /// <inheritdoc cref="MetricRegistry.Write"/>
    public void Write(IBufferWriter<byte> output, string? reader = null)
    {
        _reading.Add(1);
        _registry.Write(output, reader);
        _reading.Add(-1);
        _reads.With("200").Add();
    }

    public override string ToString()
    {
        var output = new ArrayBufferWriter<byte>();
        Write(output);
        return Encoding.UTF8.GetString(output.WrittenSpan);
    }

    /// <summary>
    /// Whether a series is about a removed member, whose id never returns, so that it can be dropped. Each scrape asks anew,
    /// because a snapshot can bring a removal too, and a late message or the end of a transfer can create the series again.
    /// </summary>
    private bool IsOfRemovedMember(string label, string value, IMetric series)
    {
        // An alarm's gauge names its member in server_id. The alarm outlives that member, so keep the gauge until it is 0.
        bool namesMember = label is "To" or "From" or "Remote" or "peer"
            || (label, series) is ("server_id", Gauge { Value: <= 0 });
        return namesMember && ulong.TryParse(value, NumberStyles.HexNumber, CultureInfo.InvariantCulture, out ulong id)
            && IsRemoved(id);
    }

    private Counter Count(string name, string help) => _registry.Counter(name, help);

    private Histogram Times(string name, string help, double[] bounds) => _registry.Histogram(name, help, bounds);
}
