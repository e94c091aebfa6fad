using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Client.Leasing;
using Quorate.Client.Namespacing;
using Quorate.Client.Watching;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Client;

/// <summary>
/// A client of an etcd cluster. It distributes its calls among the members and skips those that cannot be reached. Failed calls
/// throw <see cref="EtcdException"/>. The client is thread-safe, and one instance is enough for a program.
/// </summary>
public partial class EtcdClient : IAsyncDisposable, IDisposable
{
    private readonly KeyNamespace? _namespace;
    private readonly ConnectionWithLeases? _connection;
    private readonly WatchStreamPool? _watches;
    private readonly bool _ownsConnection;

    public EtcdClient(EtcdClientOptions options)
    {
        _connection = new ConnectionWithLeases(options);
        _watches = new WatchStreamPool(_connection);
        _namespace = options.Namespace is { Length: > 0 } prefix ? new KeyNamespace(((EtcdBytes)prefix).Wire) : null;
        _ownsConnection = true;
    }

    /// <param name="endpoints">
    /// The client URLs of members, or one connection string (see <see cref="EtcdClientOptions.Parse"/>).
    /// </param>
    public EtcdClient(params string[] endpoints)
        : this(endpoints is [var text] && ConnectionString.IsMore(text) ? EtcdClientOptions.Parse(text)
            : new EtcdClientOptions { Endpoints = endpoints })
    {
    }

    /// <summary>Creates an instance for mocking. It never connects to a cluster.</summary>
    protected EtcdClient()
    {
    }

    private EtcdClient(EtcdClient outer, KeyNamespace keys) =>
        (_connection, _watches, _namespace) = (outer.Connection, outer.Watches, keys);

    /// <summary>The options of the client, with the defaults filled in.</summary>
    public virtual EtcdClientOptions Options => Connection.Options;

    internal ConnectionWithLeases Connection => _connection ?? throw NotMockedErrors.NotOverridden(this);

    /// <summary>Null for a mock.</summary>
    internal RecentDenial? Denial => _connection?.Denial;

    internal WatchStreamPool Watches => _watches ?? throw NotMockedErrors.NotOverridden(this);

    /// <summary>
    /// Creates a client for the keys with a prefix. It adds the prefix to the keys, locks and elections in its requests, and
    /// removes it from the answers. It shares the connections of this client, and does not have to be disposed.
    /// </summary>
    public virtual EtcdClient InNamespace(EtcdBytes prefix) => new(this,
        new KeyNamespace(_namespace is { } outer ? Google.Protobuf.UnsafeByteOperations.UnsafeWrap(
            (byte[])[.. outer.Prefix.Span, .. prefix.Wire.Span]) : prefix.Wire));

    /// <summary>
    /// Reads the list of members from the cluster, and replaces the endpoints of the client by the voters' client URLs. If all
    /// given endpoints use TLS, it skips URLs without TLS, and keeps those endpoints while a voter has no other URL.
    /// </summary>
    public virtual Task UseMembersAsync(CancellationToken cancellation = default) =>
        Connection.UseMembersAsync(Options.CallTimeout, cancellation);

    /// <summary>
    /// Makes a unary call with the generated messages, for requests that have no method in this class. The client chooses the
    /// member and adds its time limit, token and namespace.
    /// </summary>
    /// <param name="call">
    /// Starts the call on the given invoker. It runs once. For each attempt, the client sends the request that it was given.
    /// </param>
    /// <param name="isRead">The call changes nothing or is idempotent, so the client may repeat it at another member.</param>
    /// <exception cref="EtcdException">The cluster refused the request, or no member can be reached.</exception>
    public virtual Task<T> CallAsync<T>(Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call, bool isRead,
        CancellationToken cancellation = default, TimeSpan? timeout = null) =>
        new RetryingInvoker(Connection, isRead, timeout ?? Options.CallTimeout, _namespace, cancellation).RunAsync(call);

    /// <summary>
    /// Logs the user in now, unless the client already has a token. Calling this is optional, because the client also logs in
    /// before its first call.
    /// </summary>
    public virtual Task AuthenticateAsync(CancellationToken cancellation = default) =>
        Connection.AuthenticateAsync(null, cancellation);

    /// <summary>Closes all connections and stops the renewal of leases. It does nothing after <c>InNamespace</c>.</summary>
    public virtual ValueTask DisposeAsync() => _ownsConnection ? Connection.DisposeAsync() : default;

    /// <summary>Does what <see cref="DisposeAsync"/> does, and blocks until it is done.</summary>
    public virtual void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    /// <summary>Adds the prefix of the namespace to a key.</summary>
    internal EtcdBytes FullKey(EtcdBytes key) =>
        _namespace is null ? key : (byte[])[.. _namespace.Prefix.Span, .. key.Wire.Span];

    /// <inheritdoc cref="ErrorDescriber.Describe"/>
    internal EtcdException Describe(EtcdException error, Google.Protobuf.IMessage request, Endpoint? member,
        TimeSpan? timeout = null) => Connection.Errors.Describe(error, request, _namespace, member, timeout);

    /// <summary>Returns an invoker that converts keys to and from the namespace.</summary>
    internal CallInvoker WithNamespace(CallInvoker calls) => NamespaceInterceptor.Apply(_namespace, calls);

    /// <summary>Opens a gRPC stream, in this client's namespace, at the member that the endpoint pool chooses.</summary>
    internal async Task<T> OpenAsync<T>(Func<CallInvoker, CallOptions, T> call, CancellationToken cancellation,
        Metadata? headers = null) =>
        (await OpenAtAsync(call, cancellation, headers).ConfigureAwait(false)).Stream;

    internal Task<(T Stream, Endpoint Endpoint)> OpenAtAsync<T>(Func<CallInvoker, CallOptions, T> call,
        CancellationToken cancellation, Metadata? headers = null, TimeSpan? limit = null) =>
        Connection.OpenAsync((calls, options) => call(WithNamespace(calls), options), cancellation, headers, limit);

    /// <summary>
    /// Makes a unary call with this client's timeout and namespace. The request is passed as an argument, so that the caller can
    /// use a static function and need not allocate a closure. Unlike the public method, it runs the function for each attempt.
    /// </summary>
    /// <inheritdoc cref="ClusterConnection.CallAsync"/>
    internal Task<TAnswer> CallAsync<TRequest, TAnswer>(TRequest request,
        Func<CallInvoker, CallOptions, TRequest, AsyncUnaryCall<TAnswer>> call, bool isRead, CancellationToken cancellation,
        TimeSpan? timeout = null) =>
        Connection.CallAsync(request, call, isRead, timeout ?? Options.CallTimeout, cancellation, _namespace);
}
