using Grpc.Core;
using Grpc.Core.Interceptors;
using Grpc.Net.Client;
using Quorate.Protocol;

namespace Quorate.Soak;

/// <summary>A connection to one member. Its calls carry the token of the last login, and the unary ones a deadline.</summary>
internal sealed class Connection(string address) : Interceptor, IDisposable
{
    public const string Password = "password";

    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(address, new GrpcChannelOptions
    {
        MaxReceiveMessageSize = null,
        HttpHandler = new SocketsHttpHandler { UseProxy = false },
        DisposeHttpClient = true,
    });
    private volatile Grpc.Core.Metadata _headers = [];

    public static DateTime Deadline => DateTime.UtcNow + Timeout;

    public string Address => address;

    public KV.KVClient Keys => new(_channel.Intercept(this));

    public Lease.LeaseClient Leases => new(_channel.Intercept(this));

    public Watch.WatchClient Watches => new(_channel.Intercept(this));

    public Auth.AuthClient Users => new(_channel.Intercept(this));

    public Maintenance.MaintenanceClient Maintenance => new(_channel.Intercept(this));

    public async Task LogInAsync(string user)
    {
        var login = new AuthenticateRequest { Name = user, Password = Password };
        _headers = [new("token", (await new Auth.AuthClient(_channel).AuthenticateAsync(login, deadline: Deadline)).Token)];
    }

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(TRequest request,
        ClientInterceptorContext<TRequest, TResponse> context, AsyncUnaryCallContinuation<TRequest, TResponse> continuation) =>
        continuation(request, new(context.Method, context.Host,
            context.Options.WithHeaders(_headers).WithDeadline(context.Options.Deadline ?? Deadline)));

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        ClientInterceptorContext<TRequest, TResponse> context,
        AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation) =>
        continuation(new(context.Method, context.Host, context.Options.WithHeaders(_headers)));

    public void Dispose() => _channel.Dispose();
}
