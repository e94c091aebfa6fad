using System.Globalization;
using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Protocol;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Logging;
using Quorate.Server.Membership;
using Quorate.Server.Security;
using Quorate.Transport;
using Quorate.Transport.Proxies;
using Metadata = Grpc.Core.Metadata;

namespace Quorate.Server.Hosting.Discovery;

/// <summary>
/// Finds the members of a new cluster through another etcd cluster. Each member registers itself there under a token, and waits
/// until as many have registered as the cluster should have (spec 04 §8.10).
/// </summary>
/// <param name="name">The name of this member.</param>
internal sealed class DiscoveryService(string name, ClusteringFlags clustering, EtcdLog log) : IDisposable
{
    private const string Registry = "/_etcd/registry/";
    private const int MaxBackoffSeconds = 256;

    /// <summary>
    /// The lower limit for the time between keepalive pings. Servers close a connection that sends them more often, and etcd's
    /// own client has the same limit (spec 03 §9).
    /// </summary>
    private static readonly TimeSpan s_leastKeepAlive = TimeSpan.FromSeconds(10);

    /// <summary>The lower limit for the time to answer a ping, as in etcd's client.</summary>
    private static readonly TimeSpan s_leastKeepAliveTimeout = TimeSpan.FromSeconds(1);

    private readonly DiscoveryFlags _flags = clustering.Discovery;
    private readonly List<GrpcChannel> _channels =
        [.. clustering.Discovery.Endpoints.Value.Select(endpoint => Connect(endpoint, clustering.Discovery, log))];
    private int _channel;
    private string? _token;

    /// <summary>Waits until all members have registered, and returns them in the format of --initial-cluster.</summary>
    public async Task<string> FindAsync(CancellationToken cancellation)
    {
        string cluster = Registry + _flags.Token.Value;
        IReadOnlyList<string> urls = clustering.AdvertisePeerUrls.Texts;
        ulong id = MemberIds.OfMember([.. urls.Order(StringComparer.Ordinal)], _flags.Token.Value);
        string members = $"{cluster}/members/";
        string own = members + id.ToString("x");
        int size = await SizeAsync($"{cluster}/_config/size", cancellation).ConfigureAwait(false);
        CheckIsIncluded(await MembersAsync(members, cancellation).ConfigureAwait(false), own, size);

        string value = string.Join(',', urls.Select(url => $"{name}={url}"));
        var put = new PutRequest { Key = ByteString.CopyFromUtf8(own), Value = ByteString.CopyFromUtf8(value) };
        await TryAsync(async (channel, call) => await new KV.KVClient(channel).PutAsync(put, call), "register", cancellation)
            .ConfigureAwait(false);
        RangeResponse found;
        while ((found = await MembersAsync(members, cancellation).ConfigureAwait(false)).Kvs.Count < size)
        {
            log.Info("waiting for peers from discovery service", ("found-peers", found.Kvs.Count),
                ("needed-peers", size - found.Kvs.Count));
            await AwaitChangeAsync(members, found.Header.Revision + 1, cancellation).ConfigureAwait(false);
        }

        CheckIsIncluded(found, own, size);
        return string.Join(',', found.Kvs.Take(size).Select(member => member.Value.ToStringUtf8()));
    }

    /// <summary>Returns the time between two keepalive pings, and the time limit for the response.</summary>
    internal static (TimeSpan Delay, TimeSpan Timeout) KeepAliveOf(DiscoveryFlags flags) =>
        (AtLeast(s_leastKeepAlive, flags.KeepAliveTime.Value), AtLeast(s_leastKeepAliveTimeout, flags.KeepAliveTimeout.Value));

    public void Dispose() => _channels.ForEach(channel => channel.Dispose());

    private async Task<int> SizeAsync(string key, CancellationToken cancellation)
    {
        var request = new RangeRequest { Key = ByteString.CopyFromUtf8(key) };
        RangeResponse answer =
            await RangeAsync(request, "get cluster size from discovery service", cancellation).ConfigureAwait(false);
        if (answer.Kvs.Count == 0)
        {
            throw new DiscoveryException("discovery: size key not found");
        }

        string text = answer.Kvs[0].Value.ToStringUtf8();
        return int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int size) && size > 0
            ? size
            : throw new DiscoveryException("discovery: size key is bad");
    }

    /// <summary>Returns the registered members in the order of their registration.</summary>
    private Task<RangeResponse> MembersAsync(string prefix, CancellationToken cancellation) => RangeAsync(
        new RangeRequest
        {
            Key = ByteString.CopyFromUtf8(prefix),
            RangeEnd = EndOf(prefix),
            SortTarget = RangeRequest.Types.SortTarget.Create,
            SortOrder = RangeRequest.Types.SortOrder.Ascend,
        },
        "get members from discovery service", cancellation);

    private Task<RangeResponse> RangeAsync(RangeRequest request, string what, CancellationToken cancellation) =>
        TryAsync(async (channel, call) => await new KV.KVClient(channel).RangeAsync(request, call), what, cancellation);

    private static void CheckIsIncluded(RangeResponse members, string own, int size)
    {
        if (members.Kvs.Count >= size && !members.Kvs.Take(size).Any(member => member.Key.ToStringUtf8() == own))
        {
            throw new DiscoveryException("discovery: cluster is full");
        }
    }

    private async Task AwaitChangeAsync(string prefix, long revision, CancellationToken cancellation)
    {
        var create = new WatchCreateRequest
        {
            Key = ByteString.CopyFromUtf8(prefix),
            RangeEnd = EndOf(prefix),
            StartRevision = revision,
        };
        try
        {
            using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = new Watch.WatchClient(_channels[_channel]).Watch(
                await HeadersAsync(_channels[_channel], cancellation).ConfigureAwait(false), cancellationToken: cancellation);
            await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, cancellation).ConfigureAwait(false);
            while (await watch.ResponseStream.MoveNext(cancellation).ConfigureAwait(false)
                && watch.ResponseStream.Current is { Canceled: false, Events.Count: 0 })
            {
                // The first response only confirms the watch.
            }

            if (IsStaleToken(watch.ResponseStream.Current?.CancelReason ?? ""))
            {
                _token = null;
            }
        }
        catch (Exception error) when (error is RpcException or HttpRequestException or IOException)
        {
            // The caller reads the members again, at another endpoint if necessary.
            _channel = (_channel + 1) % _channels.Count;
        }
    }

    /// <summary>
    /// Repeats a request until it succeeds, because the discovery service may not be running yet. The pauses grow
    /// from 2 s to 256 s.
    /// </summary>
    private async Task<T> TryAsync<T>(Func<GrpcChannel, CallOptions, Task<T>> ask, string what, CancellationToken cancellation)
    {
        for (int seconds = 2; ; seconds = Math.Min(seconds * 2, MaxBackoffSeconds))
        {
            bool hasNewToken = false;
            for (int attempt = 0; attempt < _channels.Count; attempt++)
            {
                GrpcChannel channel = _channels[_channel];
                try
                {
                    Metadata headers = await HeadersAsync(channel, cancellation).ConfigureAwait(false);
                    var call = new CallOptions(headers, DateTime.UtcNow + _flags.RequestTimeout.Value, cancellation);
                    return await ask(channel, call).ConfigureAwait(false);
                }
                catch (RpcException error) when (IsStaleToken(error.Status.Detail) && !hasNewToken)
                {
                    // The token may have expired while this member waited for the others.
                    (_token, hasNewToken) = (null, true);
                    attempt--;
                }
                catch (RpcException error) when (error.StatusCode != StatusCode.PermissionDenied
                    && !cancellation.IsCancellationRequested)
                {
                    log.Warn($"failed to {what}", ("endpoint", channel.Target), ("error", error.Status.Detail),
                        ("retry-after", TimeSpan.FromSeconds(seconds)));
                    _channel = (_channel + 1) % _channels.Count;
                }
            }

            await Task.Delay(TimeSpan.FromSeconds(seconds), cancellation).ConfigureAwait(false);
        }
    }

    private async Task<Metadata> HeadersAsync(GrpcChannel channel, CancellationToken cancellation)
    {
        string[] user = _flags.User.Value.Split(':', 2);
        if (user[0].Length == 0)
        {
            return [];
        }

        string password = user.Length > 1 ? user[1] : _flags.Password.Value;
        _token ??= (await new Protocol.Auth.AuthClient(channel).AuthenticateAsync(
            new AuthenticateRequest { Name = user[0], Password = password }, cancellationToken: cancellation)).Token;
        return new Metadata { { "token", _token } };
    }

    private static bool IsStaleToken(string error) =>
        EtcdErrors.KindOf(error) is EtcdErrorKind.InvalidAuthToken or EtcdErrorKind.AuthOldRevision;

    private static GrpcChannel Connect(string endpoint, DiscoveryFlags flags, EtcdLog log)
    {
        string scheme = flags.InsecureTransport.Value ? "http" : "https";
        string address = endpoint.Contains("://", StringComparison.Ordinal) ? endpoint : $"{scheme}://{endpoint}";
        var tls = new TlsFiles
        {
            CertFile = flags.Cert.Value,
            KeyFile = flags.Key.Value,
            TrustedCaFile = flags.CaCert.Value,
            TrustsAnyServer = flags.InsecureSkipTlsVerify.Value,
        };
        if (tls.IsConfigured)
        {
            tls.Own.Read();
        }

        var proxies = WebProxies.FromEnvironment((proxy, target) =>
            log.Info("calling the discovery service through a web proxy", ("endpoint", target), ("proxy", proxy)));
        SocketsHttpHandler handler = new HttpConnector(tls.CreateClient(), proxies).CreateHandler();
        handler.ConnectTimeout = AtLeast(TimeSpan.Zero, flags.DialTimeout.Value);
        handler.KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests;
        (handler.KeepAlivePingDelay, handler.KeepAlivePingTimeout) = KeepAliveOf(flags);
        return GrpcChannel.ForAddress(address,
            new GrpcChannelOptions { HttpHandler = new DuplexRetryGuard(handler), DisposeHttpClient = true });
    }

    /// <param name="time">Zero or less means infinite.</param>
    /// <summary>Zero means no limit. So does a time of more than 24 days, which the timers of HTTP connections refuse.</summary>
    private static TimeSpan AtLeast(TimeSpan least, TimeSpan time) =>
        time <= TimeSpan.Zero || time.TotalMilliseconds > int.MaxValue ? Timeout.InfiniteTimeSpan : time.AtLeast(least);

    /// <summary>Returns the end of the range of keys with a prefix.</summary>
    private static ByteString EndOf(string prefix)
    {
        byte[] end = Encoding.UTF8.GetBytes(prefix);
        end[^1]++;
        return ByteString.CopyFrom(end);
    }
}
