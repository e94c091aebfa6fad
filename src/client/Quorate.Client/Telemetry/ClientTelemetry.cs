using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Quorate.Client;

/// <summary>
/// The traces and metrics of clients. There is a span and a duration for each attempt of a unary call. Counters show the watches,
/// leases, resumed streams and lost leases.
/// </summary>
public static class ClientTelemetry
{
    /// <summary>The name of the <see cref="ActivitySource"/> and of the <see cref="Meter"/>.</summary>
    public const string Name = "Quorate.Client";

    private static readonly Meter s_meter = new(Name);

    /// <summary>Whether anything collects the traces or the durations of calls.</summary>
    internal static bool IsObserved => Duration.Enabled || Source.HasListeners();

    internal static ActivitySource Source { get; } = new(Name);

    internal static Histogram<double> Duration { get; } = s_meter.CreateHistogram<double>("quorate.client.call.duration", "s",
        "The duration of one attempt of a call, by method, member and status.", tags: null, new InstrumentAdvice<double>
        {
            // The default buckets are made for milliseconds. These durations are in seconds, so every call of up to 5 s would
            // fall into the same bucket.
            HistogramBucketBoundaries = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
        });

    internal static UpDownCounter<long> Watches { get; } = s_meter.CreateUpDownCounter<long>("quorate.client.watches", "{watch}",
        "The number of open watches.");

    internal static UpDownCounter<long> Leases { get; } = s_meter.CreateUpDownCounter<long>("quorate.client.leases", "{lease}",
        "The number of leases that are being renewed.");

    internal static Counter<long> Resumptions { get; } = s_meter.CreateCounter<long>("quorate.client.resumptions", "{stream}",
        "The number of times that a stream of watches or leases was resumed.");

    internal static Counter<long> LostLeases { get; } = s_meter.CreateCounter<long>("quorate.client.leases.lost", "{lease}",
        "The number of leases that were not renewed in time or were revoked.");
}
