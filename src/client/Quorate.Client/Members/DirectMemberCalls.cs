using System.Net;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Quorate.Client.Connections;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Tls;

namespace Quorate.Client.Members;

/// <summary>
/// Calls specific members by their URLs, with the TLS options and the token of a client. By default it does not log in at each
/// URL, because Go etcd's learners and members without a leader cannot serve a login.
/// </summary>
internal sealed class DirectMemberCalls(ClusterConnection client) : IAsyncDisposable
{
    private readonly Dictionary<(string Url, IPAddress? Address), ClusterConnection> _connections = [];

    /// <summary>
    /// Whether to log in at a URL that refuses the client's token. A member that has started from a snapshot does not know the
    /// tokens issued before that, and the members at the client's own endpoints may have been removed, so they cannot issue a new
    /// one.
    /// </summary>
    public bool LogsIn { get; init; }

    /// <summary>The URLs that may be called. The caller shows it each list of members from which it takes URLs.</summary>
    public CallableUrls Urls { get; init; } = new(client);

    /// <summary>Whether to call plain URLs although all endpoints use TLS. The client must have no login then.</summary>
    public bool UsesPlainUrls { get; init; }

    /// <summary>The time limit of each call. There always is one, because some of the members are expected to be dead.</summary>
    public TimeSpan Timeout { get; init; } = TimeoutOf(client);

    /// <inheritdoc cref="Timeout"/>
    public static TimeSpan TimeoutOf(ClusterConnection client) => client.Options.CallTimeout ?? TimeSpan.FromSeconds(5);

    /// <summary>Makes a unary call. A failed call is not repeated if the member may have executed it.</summary>
    /// <param name="url">Null for any of the client's own endpoints.</param>
    /// <param name="address">Which IP address to call if the URL's host name has several; null for any.</param>
    /// <exception cref="EtcdException">The member has refused the call, or gives no answer.</exception>
    public async Task<T> CallAsync<T>(string? url, Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call,
        CancellationToken cancellation, IPAddress? address = null)
    {
        string? token = url is null || LogsIn ? null : client.Token;
        try
        {
            ClusterConnection member = url is null ? client : ConnectionTo(url, address);
            return await new RetryingInvoker(member, isRead: false, Timeout, keys: null, cancellation)
                .RunAsync((calls, options) => call(calls, WithToken(options, token))).ConfigureAwait(false);
        }
        catch (Exception error) when (error is ArgumentException or FormatException)
        {
            // The URL is malformed. Members can advertise any text as their URL, so treat this like an unreachable member.
            throw new EtcdException(StatusCode.Unavailable,
                $"{UrlLogin.Hide(url ?? "")} cannot be called: {error.Message}", error);
        }
    }

    /// <summary>Asks whether a member waits with --join at a URL. Returns null if none responds within a second.</summary>
    public async Task<WaitingMember?> FindWaitingAsync(string url, CancellationToken cancellation)
    {
        if (!Urls.Allows(url) || OptionsFor(client, url) is not { Transport: null } options)
        {
            return null;
        }

        try
        {
            var tls = options.Tls as FileTlsOptions;
            ClientEndpoint target = FileTlsOptions.ParseEndpoint(url, tls);
            return await new WaitingMemberClient(new HttpConnector(tls?.Client ?? TlsClient.Default, options.Proxies),
                    target.ToUri(tls is not null), target.Place, target.ServerName)
                .TryDescribeAsync(TimeSpan.FromSeconds(1), cancellation).ConfigureAwait(false);
        }
        catch (Exception error) when (error is ArgumentException or FormatException)
        {
            return null;
        }
    }

    /// <summary>Returns the options for a connection to one URL, without a user or a token.</summary>
    public static EtcdClientOptions OptionsFor(ClusterConnection client, string url) => client.Options with
    {
        Endpoints = [EffectiveOptions.WithoutUser(url)],
        DiscoveryDomain = null,
        MemberRefresh = null,
        SharedFollower = client.Follower,
        WaitsForMember = false,
        User = null,
        Password = null,
        Token = null,
        LoggerFactory = NullLoggerFactory.Instance,
    };

    public async ValueTask DisposeAsync()
    {
        foreach (ClusterConnection connection in _connections.Values)
        {
            await connection.DisposeAsync().ConfigureAwait(false);
        }
    }

    private static CallOptions WithToken(CallOptions options, string? token) =>
        string.IsNullOrEmpty(token) ? options : options.WithHeaders([.. options.Headers ?? [], new("token", token)]);

    private ClusterConnection ConnectionTo(string url, IPAddress? address)
    {
        lock (_connections)
        {
            ClusterConnection.ThrowIfDisposed(client.Endpoints.IsDisposed);
            if (_connections.TryGetValue((url, address), out ClusterConnection? known))
            {
                return known;
            }

            if (!UsesPlainUrls && Urls.FindObstacle(url) is { } obstacle)
            {
                throw new EtcdException(StatusCode.Unavailable, $"{UrlLogin.Hide(url)} was not called, because it {obstacle}");
            }

            EtcdClientOptions options = OptionsFor(client, url);
            if (LogsIn)
            {
                options = options with { Token = client.Token, User = client.Options.User, Password = client.Options.Password };
            }

            return _connections[(url, address)] = new ClusterConnection(options with
            {
                Lookup = address is null ? client.Options.Lookup : (_, _) => Task.FromResult<IPAddress[]>([address]),
            });
        }
    }
}
