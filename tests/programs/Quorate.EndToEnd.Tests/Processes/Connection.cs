using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Processes;

/// <summary>
/// A plain gRPC connection to one member, so that assertions do not depend on the client library.
/// </summary>
public sealed class Connection : IDisposable
{
    private readonly GrpcChannel _channel;

    /// <param name="through">Wraps the call invoker, for example with an interceptor.</param>
    public Connection(ClusterMember member, Func<CallInvoker, CallInvoker>? through = null)
        : this(member.Host, member.Host.ClientUrl, through)
    {
    }

    /// <summary>Connects to any client URL on a host, such as that of a proxy.</summary>
    public Connection(Host host, string url, Func<CallInvoker, CallInvoker>? through = null)
    {
        _channel = GrpcChannel.ForAddress(url, new GrpcChannelOptions
        {
            HttpHandler = HandlerFor(host),
            DisposeHttpClient = true,
            InitialReconnectBackoff = TimeSpan.FromMilliseconds(20),
            MaxReconnectBackoff = TimeSpan.FromMilliseconds(100),
            MaxReceiveMessageSize = null,
        });
        CallInvoker calls = _channel.CreateCallInvoker();
        Invoker = calls = through?.Invoke(calls) ?? calls;
        Kv = new KV.KVClient(calls);
        Leases = new Lease.LeaseClient(calls);
        Watches = new Watch.WatchClient(calls);
        Cluster = new Cluster.ClusterClient(calls);
        Maintenance = new Maintenance.MaintenanceClient(calls);
        Auth = new Quorate.Protocol.Auth.AuthClient(calls);
    }

    public CallInvoker Invoker { get; }

    public KV.KVClient Kv { get; }

    public Lease.LeaseClient Leases { get; }

    public Watch.WatchClient Watches { get; }

    public Cluster.ClusterClient Cluster { get; }

    public Maintenance.MaintenanceClient Maintenance { get; }

    public Quorate.Protocol.Auth.AuthClient Auth { get; }

    /// <summary>Returns a gRPC deadline that is the given number of seconds from now.</summary>
    public static DateTime Within(double seconds) => DateTime.UtcNow.AddSeconds(seconds);

    /// <summary>Returns an HTTP handler that connects from within the host's network namespace.</summary>
    public static SocketsHttpHandler HandlerFor(Host host)
    {
        var handler = new SocketsHttpHandler { ConnectTimeout = TimeSpan.FromSeconds(1), EnableMultipleHttp2Connections = false };
        if (host.ClientTls is { } tls)
        {
            // The timeout includes the handshake.
            (handler.SslOptions, handler.ConnectTimeout) = (tls, TimeSpan.FromSeconds(10));
        }

        if (host.NetworkNamespace is { } name)
        {
            handler.UseProxy = false;
            handler.ConnectCallback = (context, cancellation) =>
                NamespaceSockets.ConnectAsync(name, context.DnsEndPoint, cancellation);
        }

        return handler;
    }

    public void Dispose() => _channel.Dispose();
}
