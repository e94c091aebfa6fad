using System.Net.Sockets;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Quorate.Client.Connections;
using Quorate.Protocol;
using Metadata = Grpc.Core.Metadata;
using Status = Grpc.Core.Status;

namespace Quorate.Extensions.Tests.Waits;

internal enum Fault
{
    Down,
    Hung,
    NoLeader,

    /// <summary>A rate limit refuses every new call, and names a wait after which it still has no room.</summary>
    Flooded,
}

/// <summary>Passes calls to a real member until <see cref="Break"/>, and from then on plays a fault in virtual time.</summary>
internal sealed class FaultyTransport(CallInvoker member, TimeProvider time, Fault fault) : Interceptor, ICallTransport
{
    private const string LimitText =
        "etcdserver: limit exceeded: try again in 1s; user \"app\" is limited to 1 read bytes per second";

    private readonly TaskCompletionSource _broken = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public DateTime UtcNow => time.GetUtcNow().UtcDateTime;

    public CallInvoker Connect(EndpointAddress address) => member.Intercept(this);

    public void Break() => _broken.TrySetResult();

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context, AsyncUnaryCallContinuation<TRequest, TResponse> continuation)
    {
        if (!_broken.Task.IsCompleted || (fault == Fault.Flooded && context.Method.Name == "Check"))
        {
            return continuation(request, WithoutDeadline(context));
        }

        var ending = CancellationTokenSource.CreateLinkedTokenSource(context.Options.CancellationToken);
        return new(FailAsync<TResponse>(context.Options.Deadline, ending.Token), Task.FromResult(Metadata.Empty),
            () => Status.DefaultCancelled, () => [], ending.Cancel);
    }

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncServerStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        var call = _broken.Task.IsCompleted ? null : continuation(request, WithoutDeadline(context));
        var responses = new Reader<TResponse>(this, call?.ResponseStream, context.Options, call);
        return new(responses, Task.FromResult(Metadata.Empty), () => Status.DefaultCancelled, () => [], responses.Close);
    }

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
    {
        var call = _broken.Task.IsCompleted ? null : continuation(WithoutDeadline(context));
        var responses = new Reader<TResponse>(this, call?.ResponseStream, context.Options, call);
        return new(call?.RequestStream ?? new DeafWriter<TRequest>(), responses, Task.FromResult(Metadata.Empty),
            () => Status.DefaultCancelled, () => [], responses.Close);
    }

    /// <summary>gRPC would compare the virtual deadline with the real clock.</summary>
    private static ClientInterceptorContext<TRequest, TResponse> WithoutDeadline<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context)
        where TRequest : class
        where TResponse : class =>
        new(context.Method, context.Host, new CallOptions(context.Options.Headers, null, context.Options.CancellationToken));

    private async Task<T> FailAsync<T>(DateTime? deadline, CancellationToken cancellation)
    {
        if (fault == Fault.Hung)
        {
            TimeSpan wait = deadline is { } end ? new TimeSpan(Math.Max(0, (end - UtcNow).Ticks)) : Timeout.InfiniteTimeSpan;
            await Task.Delay(wait, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        throw new RpcException(fault switch
        {
            _ when cancellation.IsCancellationRequested => Status.DefaultCancelled,
            Fault.Down => new(StatusCode.Unavailable, "refused", new SocketException((int)SocketError.ConnectionRefused)),
            Fault.Hung => new(StatusCode.DeadlineExceeded, ""),
            Fault.NoLeader => new(StatusCode.Unavailable, EtcdErrors.NoLeader.Message),
            _ => new(StatusCode.ResourceExhausted, LimitText),
        });
    }

    /// <summary>Reads from a stream that was opened before the fault. A rate limit leaves such a stream alone.</summary>
    /// <returns>Null if the fault has hit the stream.</returns>
    private async Task<bool?> PassAsync(Task<bool> next)
    {
        DuplexCalls.Abandon(next);
        await Task.WhenAny(next, _broken.Task).ConfigureAwait(false);
        return _broken.Task.IsCompleted && fault != Fault.Flooded ? null : await next.ConfigureAwait(false);
    }

    private sealed class Reader<T>(FaultyTransport transport, IAsyncStreamReader<T>? real, CallOptions options, IDisposable? call)
        : IAsyncStreamReader<T>
    {
        private readonly CancellationTokenSource _closed =
            CancellationTokenSource.CreateLinkedTokenSource(options.CancellationToken);

        public T Current => real!.Current;

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(_closed.Token, cancellationToken);
            bool? passed = real is null ? null
                : await transport.PassAsync(real.MoveNext(cancellationToken)).ConfigureAwait(false);
            return passed ?? await transport.FailAsync<bool>(options.Deadline, either.Token).ConfigureAwait(false);
        }

        public void Close()
        {
            _closed.Cancel();
            call?.Dispose();
        }
    }

    private sealed class DeafWriter<T> : IClientStreamWriter<T>
    {
        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(T message) => Task.CompletedTask;

        public Task WriteAsync(T message, CancellationToken cancellationToken) => Task.CompletedTask;

        public Task CompleteAsync() => Task.CompletedTask;
    }
}
