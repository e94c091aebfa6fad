using System.Diagnostics;
using System.Globalization;
using Grpc.Core;
using Quorate.Diagnostics.Logging;
using Quorate.Http.Callers;
using Quorate.Http.Rpc;

namespace Quorate.Proxy.Hosting;

/// <summary>
/// Translates errors of the proxy's calls and, if a log is given, logs the start and the end of each call. The field names are
/// those of go-grpc-middleware.
/// </summary>
internal sealed class ProxyCallObserver(IMethod method, int maxReceiveBytes, EtcdLog? log) : CallObserver
{
    public override int MaxReceiveBytes => maxReceiveBytes;

    /// <summary>Whether a call may last indefinitely: streams, and calls that wait for a lock or an election.</summary>
    public override bool IsLongLived => method.Type != MethodType.Unary || method.Name is "Lock" or "Campaign";

    public override Status Started(GrpcCall call)
    {
        log?.Info("started call", Describe(call));
        return Status.DefaultSuccess;
    }

    public override void Ended(GrpcCall call, Status status) => log?.Info("finished call",
    [
        .. Describe(call),
        ("grpc.code", status.StatusCode.ToString()),
        ("grpc.time_ms", Stopwatch.GetElapsedTime(call.Start).TotalMilliseconds.ToString("0.###", CultureInfo.InvariantCulture)),
    ]);

    public override Status Translate(Exception error, ServerCallContext call) => error switch
    {
        _ when call is ClientCall { IsPastDeadline: true } => new(StatusCode.DeadlineExceeded, "context deadline exceeded"),
        RpcException rpc => rpc.Status,
        OperationCanceledException => new Status(StatusCode.Cancelled, "context canceled"),
        _ => new Status(StatusCode.Unknown, error.Message),
    };

    private (string, object?)[] Describe(GrpcCall call) =>
    [
        ("protocol", "grpc"), ("grpc.component", "server"), ("grpc.service", method.ServiceName), ("grpc.method", method.Name),
        ("grpc.method_type", NameOf(method.Type)), ("peer.address", call.Peer),
        ("grpc.start_time", (DateTime.UtcNow - Stopwatch.GetElapsedTime(call.Start))
            .ToString("yyyy-MM-dd'T'HH:mm:ss'Z'", CultureInfo.InvariantCulture)),
    ];

    private static string NameOf(MethodType type) => type switch
    {
        MethodType.Unary => "unary",
        MethodType.ClientStreaming => "client_stream",
        MethodType.ServerStreaming => "server_stream",
        _ => "bidi_stream",
    };
}
