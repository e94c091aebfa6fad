using Grpc.Core;
using Grpc.Core.Interceptors;

namespace Quorate.Client.Telemetry;

/// <summary>
/// Makes a unary call appear in the traces and metrics although it found no connection to a member. Such a call never reaches the
/// telemetry interceptor, so it is started once more on this invoker, which sends nothing and fails with the original error.
/// </summary>
internal sealed class UnsentCallRecorder(RpcException error) : CallInvoker
{
    private object? _request;

    /// <summary>Finds the message that a function sends, without sending it. Returns null if it makes no unary call.</summary>
    public static async Task<object?> FindRequestAsync<TState, TResponse>(RpcException error, TState state,
        Func<CallInvoker, CallOptions, TState, AsyncUnaryCall<TResponse>> start)
    {
        var recorder = new UnsentCallRecorder(error);
        try
        {
            using AsyncUnaryCall<TResponse> call = start(recorder, default, state);
            await call.ResponseAsync.ConfigureAwait(false);
        }
        catch (Exception)
        {
            // The call is meant to fail, and nothing that a user's function throws may replace the original error.
        }

        return recorder._request;
    }

    /// <param name="start">Starts the call on the invoker that it is given, which here sends nothing.</param>
    public static async Task RecordAsync<TRequest, TResponse>(Uri endpoint, RpcException error, TRequest request,
        Func<CallInvoker, CallOptions, TRequest, AsyncUnaryCall<TResponse>> start)
    {
        using AsyncUnaryCall<TResponse> call =
            start(new UnsentCallRecorder(error).Intercept(new TelemetryInterceptor(endpoint)), default, request);
        await ((Task)call.ResponseAsync).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method,
        string? host, CallOptions options, TRequest request)
    {
        _request = request;
        return new(Task.FromException<TResponse>(error), Task.FromResult(Metadata.Empty), () => error.Status, () => [],
            () => { });
    }

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method, string? host,
        CallOptions options, TRequest request) => throw error;

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) => throw error;

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw error;

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw error;
}
