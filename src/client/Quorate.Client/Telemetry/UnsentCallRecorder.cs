using Grpc.Core;
using Grpc.Core.Interceptors;

namespace Quorate.Client.Telemetry;

/// <summary>
/// Makes a unary call appear in the traces and metrics although it found no connection to a member. Such a call never reaches the
/// telemetry interceptor, so it is started once more on this invoker, which sends nothing and fails with the original error.
/// </summary>
internal sealed class UnsentCallRecorder(RpcException error) : CallInvoker
{
    /// <param name="start">Starts the call on the invoker that it is given, which here sends nothing.</param>
    public static async Task RecordAsync<TRequest, TResponse>(Uri endpoint, RpcException error, TRequest request,
        Func<CallInvoker, CallOptions, TRequest, AsyncUnaryCall<TResponse>> start)
    {
        using AsyncUnaryCall<TResponse> call =
            start(new UnsentCallRecorder(error).Intercept(new TelemetryInterceptor(endpoint)), default, request);
        await ((Task)call.ResponseAsync).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method,
        string? host, CallOptions options, TRequest request) =>
        new(Task.FromException<TResponse>(error), Task.FromResult(Metadata.Empty), () => error.Status, () => [], () => { });

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method, string? host,
        CallOptions options, TRequest request) => throw error;

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) => throw error;

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw error;

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw error;
}
