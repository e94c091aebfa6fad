using OpenTelemetry;
using OpenTelemetry.Metrics;
using Quorate.Client.OpenTelemetry;

namespace Quorate.Client.Tests;

public sealed class HistogramTests
{
    /// <summary>
    /// OpenTelemetry's default buckets would put every duration that this test records into one bucket, "up to 5 s".
    /// </summary>
    [Fact]
    public void The_histogram_of_call_durations_has_buckets_below_one_second()
    {
        using var exporter = new BucketExporter();
        using MeterProvider meters = Sdk.CreateMeterProviderBuilder().AddEtcdClientInstrumentation()
            .AddReader(new BaseExportingMetricReader(exporter)).Build();
        foreach (double seconds in (double[])[0.0003, 0.002, 0.014, 0.014, 0.2, 3])
        {
            ClientTelemetry.Duration.Record(seconds);
        }

        Assert.True(meters.ForceFlush());
        Assert.Equal([(0.0005, 1), (0.0025, 1), (0.025, 2), (0.25, 1), (5, 1)], exporter.Filled);
    }

    private sealed class BucketExporter : BaseExporter<Metric>
    {
        public List<(double Bound, long Count)> Filled { get; } = [];

        public override ExportResult Export(in Batch<Metric> batch)
        {
            foreach (Metric metric in batch)
            {
                foreach (MetricPoint point in metric.GetMetricPoints())
                {
                    // This test records durations without tags. Tagged data points come from other tests that run in parallel.
                    if (metric is { Name: "quorate.client.call.duration", Unit: "s" } && point.Tags.Count == 0)
                    {
                        foreach (HistogramBucket bucket in point.GetHistogramBuckets())
                        {
                            Filled.Add((bucket.ExplicitBound, bucket.BucketCount));
                        }
                    }
                }
            }

            Filled.RemoveAll(bucket => bucket.Count == 0);
            return ExportResult.Success;
        }
    }
}
