using System.Collections.Concurrent;
using Grpc.Core;
using Quorate.Diagnostics.Metrics;

namespace Quorate.Replication.Metrics;

/// <summary>Metrics of gRPC calls, by method and outcome (spec 06 §15.5).</summary>
internal sealed class GrpcMetrics
{
    private static readonly double[] s_bounds = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

    private const int MaxVersions = 100;

    private readonly ConcurrentDictionary<(string Service, string Method), MethodMetrics> _methods = [];

    private readonly ConcurrentDictionary<string,
        (Lazy<Counter> Unary, Lazy<Counter> Stream)> _byVersion = new(StringComparer.Ordinal);
    private readonly LabeledFamily<Counter> _started;
    private readonly LabeledFamily<Counter> _handled;
    private readonly LabeledFamily<Counter> _received;
    private readonly LabeledFamily<Counter> _sent;
    private readonly LabeledFamily<Counter> _requests;
    private readonly LabeledFamily<Histogram>? _times;

    internal GrpcMetrics(MetricRegistry registry, bool isExtensive)
    {
        string[] labels = ["grpc_method", "grpc_service", "grpc_type"];
        _started = registry.Counters("grpc_server_started_total", "Calls that began.", labels);
        _handled = registry.Counters("grpc_server_handled_total", "Calls that ended.", ["grpc_code", .. labels]);
        _received = registry.Counters("grpc_server_msg_received_total", "Messages that came from clients.", labels);
        _sent = registry.Counters("grpc_server_msg_sent_total", "Messages sent to clients.", labels);
        _times = isExtensive ? registry.Histograms("grpc_server_handling_seconds", "Call duration.", s_bounds, labels) : null;
        _requests = registry.Counters("etcd_server_client_requests_total", "Calls, by the version that the client says it has.",
            "client_api_version", "type");
    }

    /// <summary>
    /// Returns the metrics of a method, which are listed from then on. Callers should keep the result, to avoid a lookup for each
    /// call.
    /// </summary>
    public MethodMetrics Method(string service, string method, MethodType type) =>
        _methods.GetOrAdd((service, method), _ => New(service, method, type));

    private MethodMetrics New(string service, string method, MethodType type)
    {
        string kind = type switch
        {
            MethodType.Unary => "unary",
            MethodType.ClientStreaming => "client_stream",
            MethodType.ServerStreaming => "server_stream",
            _ => "bidi_stream",
        };
        return new MethodMetrics(
            type == MethodType.Unary,
            _started.With(method, service, kind),
            [.. Enumerable.Range(0, MethodMetrics.CodeCount)
                .Select(code => _handled.With(NameOf((StatusCode)code), method, service, kind))],
            _received.With(method, service, kind),
            _sent.With(method, service, kind),
            _times?.With(method, service, kind));
    }

    /// <param name="clientVersion">The version that the client announces; null if it announces none.</param>
    public void CountRequest(string? clientVersion, bool isUnary)
    {
        clientVersion ??= "unknown";
        if (!_byVersion.TryGetValue(clientVersion, out (Lazy<Counter> Unary, Lazy<Counter> Stream) counters))
        {
            // Clients can send any text as their version: limit the number of distinct ones, because each takes memory.
            clientVersion = _byVersion.Count < MaxVersions ? clientVersion : "unknown";
            counters = _byVersion.GetOrAdd(clientVersion, version =>
                (new Lazy<Counter>(() => _requests.With(version, "unary")),
                    new Lazy<Counter>(() => _requests.With(version, "stream"))));
        }

        (isUnary ? counters.Unary : counters.Stream).Value.Add();
    }

    private static string NameOf(StatusCode code) => code == StatusCode.Cancelled ? "Canceled" : code.ToString();
}
