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

    private readonly TracerProvider? _provider;

    public Tracing(TracingFlags flags, EtcdLog log)
    {
        string url = UrlOf(flags.Address.Value);
        if (ClientEndpoint.GetValidationError(url) is { } error)
        {
            log.Warn("no traces are exported, because --distributed-tracing-address is malformed", ("error", error));
            return;
        }

        var collector = ClientEndpoint.Parse(url);
        string instance = flags.InstanceId.Value;
        ResourceBuilder resource = ResourceBuilder.CreateEmpty().AddEnvironmentVariableDetector()
            .AddService(flags.ServiceName.Value, autoGenerateServiceInstanceId: false,
                serviceInstanceId: instance.Length > 0 ? instance : null);
        _provider = Sdk.CreateTracerProviderBuilder()
            .AddSource(RequestSpans.Source)
            .SetResourceBuilder(resource)
            .SetSampler(new ParentBasedSampler(new TraceIdRatioBasedSampler(flags.SamplingRate.Value / Million)))
            .AddOtlpExporter(exporter =>
            {
                exporter.Endpoint = collector.ToUri(hasTlsOptions: false);
                exporter.Protocol = OtlpExportProtocol.Grpc;
                exporter.HttpClientFactory = () => CreateHttpClient(collector, log);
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
    public void Dispose() => _provider?.Dispose();

    /// <summary>Converts a gRPC target, such as ":4317", "dns:///host:4317" or "unix:///path", to a URL.</summary>
    private static string UrlOf(string target) => target.Split(':', 2) switch
    {
        ["dns" or "passthrough", ['/', '/', '/', .. var address]] => $"http://{address}",
        [_, ['/', ..]] => target,
        ["dns" or "passthrough", var address] when address.Contains(':', StringComparison.Ordinal) => $"http://{address}",
        ["unix", _] => target,
        _ => $"http://{target}",
    };

    private static HttpClient CreateHttpClient(ClientEndpoint collector, EtcdLog log)
    {
        var proxies = WebProxies.FromEnvironment((proxy, target) =>
            log.Info("sending traces through a web proxy", ("address", target), ("proxy", proxy)));
        var connector = new HttpConnector(TlsClient.Default, proxies);
        return new HttpClient(
            collector.IsUnix ? connector.CreateHandler(collector.Place, collector.ServerName) : connector.CreateHandler());
    }
}
