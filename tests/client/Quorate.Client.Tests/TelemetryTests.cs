using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Quorate.Client.DependencyInjection;
using Quorate.Protocol;

namespace Quorate.Client.Tests;

public sealed class TelemetryTests
{
    [Fact]
    public async Task Client_calls_produce_spans_and_duration_metrics_tagged_with_the_gRPC_method_and_status()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using EtcdClient client = member.Connect();
        using var parent = new Activity("the test").Start();
        List<string> spans = [], durations = [];
        using var traces = new ActivityListener
        {
            ShouldListenTo = source => source.Name == ClientTelemetry.Name,
            Sample = (ref ActivityCreationOptions<ActivityContext> _) => ActivitySamplingResult.AllData,
            ActivityStopped = activity =>
            {
                if (activity.TraceId == parent.TraceId)
                {
                    spans.Add($"{activity.OperationName} {activity.Status} {activity.GetTagItem("rpc.grpc.status_code")}");
                }
            },
        };
        ActivitySource.AddActivityListener(traces);
        using var meters = new MeterListener();
        meters.InstrumentPublished = (instrument, listener) =>
        {
            if (instrument.Name == "quorate.client.call.duration")
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        meters.SetMeasurementEventCallback<double>((_, seconds, tags, _) =>
        {
            if (Activity.Current?.TraceId == parent.TraceId)
            {
                durations.Add($"{tags[0].Value} {tags[2].Value} {seconds > 0}");
            }
        });
        meters.Start();
        await client.PutAsync("k", "v");
        await Assert.ThrowsAsync<EtcdException>(() => client.PutAsync("k", "v", lease: 5));
        Assert.Equal(["etcdserverpb.KV/Put Unset 0", "etcdserverpb.KV/Put Error 5"], spans);
        Assert.Equal(["Put OK True", "Put NotFound True"], durations);
    }

    [Fact]
    [NotUnderWine]
    public async Task A_failed_attempt_its_retry_and_a_call_without_a_connection_have_sibling_spans()
    {
        await using TestMember member = await TestMember.StartAsync();
        await using FakeServer failing = await FakeServer.StartAsync(new FailingKeys());
        await using EtcdClient client = new(BalancingTests.InOrder(failing.Endpoint, member.Endpoint)),
            unconnected = new("unix:/nowhere/at/all");
        using var parent = new Activity("the test").Start();
        List<Activity> spans = [];
        using var traces = new ActivityListener
        {
            ShouldListenTo = source => source.Name == ClientTelemetry.Name,
            Sample = (ref ActivityCreationOptions<ActivityContext> _) => ActivitySamplingResult.AllData,
            ActivityStopped = activity =>
            {
                if (activity.TraceId == parent.TraceId)
                {
                    spans.Add(activity);
                }
            },
        };
        ActivitySource.AddActivityListener(traces);
        await client.GetAsync("k");
        await Assert.ThrowsAsync<EtcdException>(() => unconnected.GetAsync("k"));
        Assert.All(spans, span => Assert.Equal("etcdserverpb.KV/Range", span.DisplayName));
        Assert.Equal([ActivityStatusCode.Error, ActivityStatusCode.Unset, ActivityStatusCode.Error],
            spans.Select(span => span.Status));
        Assert.All(spans, span => Assert.Equal(parent.SpanId, span.ParentSpanId));
        Assert.All(spans, span => Assert.Equal(("localhost", 80),
            (span.GetTagItem("server.address"), span.GetTagItem("server.port"))));
    }

    [Fact]
    [NotUnderWine]
    public async Task A_client_from_dependency_injection_supports_logging_and_health_checks()
    {
        await using TestMember member = await TestMember.StartAsync();
        var log = new Log();
        var services = new ServiceCollection();
        services.AddLogging(logging => logging.SetMinimumLevel(LogLevel.Debug).AddProvider(log));
        services.AddEtcdClient(Patient.Options with { Endpoints = ["unix:/nowhere/at/all", member.Endpoint] });
        services.AddKeyedEtcdClient("lost", _ => new EtcdClientOptions { Endpoints = ["unix:/nowhere/at/all"] });
        services.AddHealthChecks().AddEtcd().AddEtcd("lost", "lost");
        await using ServiceProvider provider = services.BuildServiceProvider();
        EtcdClient client = provider.GetRequiredService<EtcdClient>();
        await client.PutAsync("k", "v");
        await Eventually.HoldsAsync(() =>
            log.Lines.Any(line => line.StartsWith("Quorate.Client: Endpoint", StringComparison.Ordinal)));
        HealthReport report = await provider.GetRequiredService<HealthCheckService>().CheckHealthAsync();
        Assert.Equal(HealthStatus.Healthy, report.Entries["etcd"].Status);
        Assert.Equal(HealthStatus.Unhealthy, report.Entries["lost"].Status);
    }

    private sealed class FailingKeys : KV.KVBase
    {
        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context) =>
            throw new RpcException(new Status(StatusCode.Unavailable, EtcdErrors.TimedOut.Message));
    }

    private sealed class Log : ILoggerProvider, ILogger
    {
        private readonly string _category = "";

        public ConcurrentQueue<string> Lines { get; } = [];

        public ILogger CreateLogger(string categoryName) => new Log(Lines, categoryName);

        public Log()
        {
        }

        private Log(ConcurrentQueue<string> lines, string category) => (Lines, _category) = (lines, category);

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        void ILogger.Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter) => Lines.Enqueue($"{_category}: {formatter(state, exception)}");

        public void Dispose()
        {
        }
    }
}
