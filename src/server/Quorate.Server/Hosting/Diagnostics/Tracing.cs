using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;
using Quorate.Server.Api.Calls;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Logging;
using Quorate.Transport;
using Quorate.Transport.Proxies;
using Quorate.Transport.Tls;

namespace Quorate.Server.Hosting.Diagnostics;

/// <summary>
/// Exports the spans of client calls by OTLP over gRPC (spec 06 §16). An unreachable collector does not delay any call.
/// </summary>
internal sealed class Tracing : IDisposable
{
    private const double Million = 1_000_000;

    private readonly TracerProvider _provider;

    public Tracing(TracingFlags flags, EtcdLog log)
    {
        string instance = flags.InstanceId.Value;
        ResourceBuilder resource = ResourceBuilder.CreateEmpty().AddService(flags.ServiceName.Value,
            autoGenerateServiceInstanceId: false, serviceInstanceId: instance.Length > 0 ? instance : null);
        _provider = Sdk.CreateTracerProviderBuilder()
            .AddSource(RequestSpans.Source)
            .SetResourceBuilder(resource)
            .SetSampler(new ParentBasedSampler(new TraceIdRatioBasedSampler(flags.SamplingRate.Value / Million)))
            .AddOtlpExporter(exporter =>
            {
                exporter.Endpoint = new Uri($"http://{flags.Address.Value}");
                exporter.Protocol = OtlpExportProtocol.Grpc;
                exporter.HttpClientFactory = () => CreateHttpClient(log);
            })
            .Build();
        log.Info("distributed tracing setup enabled");
        log.Write(LogLevel.Debug, "distributed tracing enabled",
        [
            ("address", flags.Address.Value), ("service-name", flags.ServiceName.Value),
            ("service-instance-id", instance), ("sampling-rate", flags.SamplingRate.Value),
        ]);
    }

    /// <summary>Exports the remaining spans.</summary>
    public void Dispose() => _provider.Dispose();

    private static HttpClient CreateHttpClient(EtcdLog log)
    {
        var proxies = WebProxies.FromEnvironment((proxy, target) =>
            log.Info("sending traces through a web proxy", ("address", target), ("proxy", proxy)));
        return new HttpClient(new HttpConnector(TlsClient.Default, proxies).CreateHandler());
    }
}
