using Quorate.Protocol.Transport;

namespace Quorate.Server.Hosting.Flags;

/// <summary>The flags for metrics and diagnostic pages.</summary>
internal sealed class MonitoringFlags(FlagReader flags)
{
    public Flag<bool> EnablePprof { get; } = flags.Boolean("enable-pprof", "false",
        "Serve diagnostic pages about the process under /debug/pprof/ on the client URLs. --log-level=debug also turns them "
        + "on.");

    public Flag<string> Metrics { get; } = flags.Text("metrics", "basic",
        "Level of detail of the metrics: 'basic', or 'extensive' to add histograms of gRPC call durations.");

    public Flag<IReadOnlyList<EtcdUrl>> ListenMetricsUrls { get; } = flags.Urls("listen-metrics-urls", "",
        "Additional URLs to listen on, which serve only /metrics and the health endpoints.");
}
