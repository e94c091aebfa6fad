using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;
using Quorate.Client.Connections;
using Quorate.Diagnostics.Logging;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Proxies;
using Quorate.Protocol.Transport.Tls;
using Quorate.Server.Api.Calls;
using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Hosting.Diagnostics;

/// <summary>
/// Exports the spans of client calls by OTLP over gRPC (spec 06 §16). An unreachable collector does not delay any call.
/// </summary>
internal sealed class Tracing : IDisposable
{
    private const double Million = 1_000_000;

    private readonly string? _caFile = Variable("CERTIFICATE");
    private readonly string? _certFile = Variable("CLIENT_CERTIFICATE");
    private readonly string? _keyFile = Variable("CLIENT_KEY");
    private readonly TracerProvider? _provider;

    public Tracing(TracingFlags flags, EtcdLog log)
    {
        string url = UrlOf(flags.Address.Value, HasTlsFiles ? "https" : "http");
        if (ClientEndpoint.GetValidationError(url) is { } error)
        {
            log.Warn("no traces are exported, because --distributed-tracing-address is malformed", ("error", error));
            return;
        }

        try
        {
            _provider = CreateProvider(flags, ClientEndpoint.Parse(url), log);
        }
        catch (IOException unreadable)
        {
            log.Warn("no traces are exported, because a file in an OTEL_ variable is unusable",
                ("error", Secrets.Hide("", unreadable.Message)));
            return;
        }
        catch (Exception invalid)
        {
            // The library reads many variables, and throws exceptions of many types. Their messages may quote a token.
            log.Warn("no traces are exported, because an OTEL_ variable is invalid", ("error", invalid.GetType().Name));
            return;
        }

        log.Info("distributed tracing setup enabled");
        log.Write(LogLevel.Debug, "distributed tracing enabled",
        [
            ("address", UrlLogin.Hide(flags.Address.Value)), ("service-name", flags.ServiceName.Value),
            ("service-instance-id", flags.InstanceId.Value), ("sampling-rate", flags.SamplingRate.Value),
        ]);
    }

    private bool HasTlsFiles => (_caFile ?? _certFile ?? _keyFile) is not null;

    /// <summary>Exports the remaining spans.</summary>
    public void Dispose() => _provider?.Dispose();

    /// <summary>Reads a variable of the exporter, preferably its form for traces. Returns null if neither has a value.</summary>
    private static string? Variable(string name) =>
        ((string[])[$"OTEL_EXPORTER_OTLP_TRACES_{name}", $"OTEL_EXPORTER_OTLP_{name}"])
        .Select(Environment.GetEnvironmentVariable).FirstOrDefault(value => !string.IsNullOrWhiteSpace(value))?.Trim();

    /// <summary>Converts a gRPC target, such as ":4317", "dns:///host:4317" or "unix:///path", to a URL.</summary>
    private static string UrlOf(string target, string scheme) => target.Split(':', 2) switch
    {
        ["dns" or "passthrough", ['/', '/', '/', .. var address]] => $"{scheme}://{address}",
        [_, ['/', ..]] => target,
        ["dns" or "passthrough", var address] when address.Contains(':', StringComparison.Ordinal) => $"{scheme}://{address}",
        ["unix", _] => target,
        _ => $"{scheme}://{target}",
    };

    private TracerProvider CreateProvider(TracingFlags flags, ClientEndpoint collector, EtcdLog log)
    {
        TlsClient tls = FileTlsOptions.Read(_caFile, _certFile, _keyFile, serverName: null, skipsVerification: false).Client;
        string instance = flags.InstanceId.Value;
        ResourceBuilder resource = ResourceBuilder.CreateEmpty().AddEnvironmentVariableDetector()
            .AddService(flags.ServiceName.Value, autoGenerateServiceInstanceId: false,
                serviceInstanceId: instance.Length > 0 ? instance : null);
        return Sdk.CreateTracerProviderBuilder()
            .AddSource(RequestSpans.Source)
            .SetResourceBuilder(resource)
            .SetSampler(new ParentBasedSampler(new TraceIdRatioBasedSampler(flags.SamplingRate.Value / Million)))
            .AddOtlpExporter(exporter =>
            {
                // The library would unescape the headers before it splits them, and so trip over a comma in a value.
                exporter.Headers = null;
                exporter.Endpoint = collector.ToUri(HasTlsFiles);
                exporter.Protocol = OtlpExportProtocol.Grpc;
                exporter.HttpClientFactory = () => CreateHttpClient(collector, tls, Variable("HEADERS") ?? "", log);
            })
            .Build();
    }

    /// <param name="headers">Pairs of name=value with commas between them, whose values are percent-encoded.</param>
    private static HttpClient CreateHttpClient(ClientEndpoint collector, TlsClient tls, string headers, EtcdLog log)
    {
        var proxies = WebProxies.FromEnvironment((proxy, target) =>
            log.Info("sending traces through a web proxy", ("address", target), ("proxy", proxy)));
        var connector = new HttpConnector(tls, proxies);
        var client = new HttpClient(
            collector.IsUnix ? connector.CreateHandler(collector.Place, collector.ServerName) : connector.CreateHandler());
        foreach ((int index, string pair) in headers.Split(',', StringSplitOptions.TrimEntries).Index())
        {
            if (pair.Length > 0 && !TryAddHeader(client, pair))
            {
                log.Warn("ignored a malformed header in an OTEL_ variable", ("position", index + 1));
            }
        }

        return client;
    }

    private static bool TryAddHeader(HttpClient client, string pair) =>
        pair.Split('=', 2, StringSplitOptions.TrimEntries) is [var name, var encoded]
        && Uri.UnescapeDataString(encoded) is var value && !value.AsSpan().ContainsAnyExceptInRange(' ', '~')
        && client.DefaultRequestHeaders.TryAddWithoutValidation(name, value);
}
