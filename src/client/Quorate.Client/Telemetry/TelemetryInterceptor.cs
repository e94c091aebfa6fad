using System.Diagnostics;
using Grpc.Core;
using Grpc.Core.Interceptors;

namespace Quorate.Client.Telemetry;

/// <summary>Traces and measures the unary calls to one member. It is used only while something collects telemetry.</summary>
internal sealed class TelemetryInterceptor(Uri member) : Interceptor
{
    private readonly object _port = member.Port;

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context, AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
    {
        Activity? caller = Activity.Current;
        Activity? activity = ClientTelemetry.Source.StartActivity(context.Method.FullName.TrimStart('/'), ActivityKind.Client);
        activity?.SetTag("rpc.system", "grpc").SetTag("rpc.service", context.Method.ServiceName)
            .SetTag("rpc.method", context.Method.Name).SetTag("server.address", member.Host).SetTag("server.port", _port);
        long start = Stopwatch.GetTimestamp();
        AsyncUnaryCall<TResponse> call = continuation(request, context);

        // Restore the caller's span. Otherwise the span of a repeated call would become a child of the failed one.
        Activity.Current = caller;
        return new AsyncUnaryCall<TResponse>(MeasureAsync(call.ResponseAsync, context.Method.Name, start, activity),
            call.ResponseHeadersAsync, call.GetStatus, call.GetTrailers, call.Dispose);
    }

    private async Task<T> MeasureAsync<T>(Task<T> response, string method, long start, Activity? activity)
    {
        StatusCode code = StatusCode.OK;
        try
        {
            return await response.ConfigureAwait(false);
        }
        catch (RpcException error)
        {
            code = error.StatusCode;
            activity?.SetStatus(ActivityStatusCode.Error, error.Status.Detail);
            throw;
        }
        finally
        {
            activity?.SetTag("rpc.grpc.status_code", (int)code);
            activity?.Dispose();
            ClientTelemetry.Duration.Record(Stopwatch.GetElapsedTime(start).TotalSeconds, new("rpc.method", method),
                new("server.address", member.Host), new("rpc.grpc.status_code", code.ToString()), new("server.port", _port));
        }
    }
}
