using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

namespace Quorate.Client.OpenTelemetry;

/// <summary>Lets OpenTelemetry collect the traces and metrics of clients.</summary>
public static class EtcdInstrumentation
{
    /// <summary>Collects a span for each attempt of a call.</summary>
    public static TracerProviderBuilder AddEtcdClientInstrumentation(this TracerProviderBuilder builder) =>
        builder.AddSource(ClientTelemetry.Name);

    /// <summary>Collects the durations of calls and the numbers of watches, leases, resumed streams and lost leases.</summary>
    public static MeterProviderBuilder AddEtcdClientInstrumentation(this MeterProviderBuilder builder) =>
        builder.AddMeter(ClientTelemetry.Name);
}
