using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;
using Quorate.Server.Api.Calls;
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

    public Tracing(EtcdOptions options, EtcdLog log)
    {
        string address = options.Text("distributed-tracing-address"), instance = options.Text("distributed-tracing-instance-id");
        long rate = options.Integer("distributed-tracing-sampling-rate");
        _provider = Sdk.CreateTracerProviderBuilder()
            .AddSource(RequestSpans.Source)
            .SetResourceBuilder(ResourceBuilder.CreateEmpty().AddService(options.Text("distributed-tracing-service-name"),
                autoGenerateServiceInstanceId: false, serviceInstanceId: instance.Length > 0 ? instance : null))
            .SetSampler(new ParentBasedSampler(new TraceIdRatioBasedSampler(rate / Million)))
            .AddOtlpExporter(exporter =>
            {
                exporter.Endpoint = new Uri($"http://{address}");
                exporter.Protocol = OtlpExportProtocol.Grpc;
                exporter.HttpClientFactory = () => new HttpClient(new HttpConnector(TlsClient.Default, WebProxies.FromEnvironment(
                    (proxy, target) => log.Info("sending traces through a web proxy", ("address", target), ("proxy", proxy))))
                        .CreateHandler());
            })
            .Build();
        log.Info("distributed tracing setup enabled");
        log.Write(LogLevel.Debug, "distributed tracing enabled",
            [("address", address), ("service-name", options.Text("distributed-tracing-service-name")),
            ("service-instance-id", instance), ("sampling-rate", rate)]);
    }

    /// <summary>Exports the remaining spans.</summary>
    public void Dispose() => _provider.Dispose();
}
