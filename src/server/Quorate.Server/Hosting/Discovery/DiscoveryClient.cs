using System.Globalization;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Diagnostics.Logging;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Proxies;
using Quorate.Replication.Membership;
using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Hosting.Discovery;

/// <summary>
/// Finds the members of a new cluster through another etcd cluster. Each member registers itself there under a token, and waits
/// until as many have registered as the cluster should have (spec 04 §8.10).
/// </summary>
/// <param name="name">The name of this member.</param>
internal sealed class DiscoveryClient(string name, ClusteringFlags clustering, EtcdLog log) : IAsyncDisposable
{
    private const string Registry = "/_etcd/registry/";
    private static readonly TimeSpan s_longestPause = TimeSpan.FromSeconds(256);

    private readonly DiscoveryFlags _flags = clustering.Discovery;
    private readonly EtcdClient _client = new(ToOptions(clustering.Discovery, log));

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
        await RetryAsync(() => _client.PutAsync(own, value, cancellation: cancellation), "register", cancellation)
            .ConfigureAwait(false);
        RangeResult found;
        while ((found = await MembersAsync(members, cancellation).ConfigureAwait(false)).Pairs.Count < size)
        {
            log.Info("waiting for peers from discovery service", ("found-peers", found.Pairs.Count),
                ("needed-peers", size - found.Pairs.Count));
            await RetryAsync(() => AwaitChangeAsync(members, found.Revision + 1, cancellation),
                "watch members at discovery service", cancellation).ConfigureAwait(false);
        }

        CheckIsIncluded(found, own, size);
        return string.Join(',', found.Pairs.Take(size).Select(member => member.ValueText));
    }

    public ValueTask DisposeAsync() => _client.DisposeAsync();

    /// <exception cref="IOException">The TLS files cannot be used.</exception>
    internal static EtcdClientOptions ToOptions(DiscoveryFlags flags, EtcdLog log) => new ConnectionFlagValues
    {
        Endpoints = [.. flags.Endpoints.Value.Select(endpoint =>
            ClientEndpoint.GetValidationError(endpoint) is { } error ? throw new OptionsException(error) : endpoint)],
        CaFile = flags.CaCert.Value,
        CertFile = flags.Cert.Value,
        KeyFile = flags.Key.Value,
        RequiresTls = !flags.InsecureTransport.Value,
        SkipsVerification = flags.InsecureSkipTlsVerify.Value,
        User = flags.User.Value,
        Password = flags.Password.Value,
        DialTimeout = flags.DialTimeout.Value,
        CallTimeout = flags.RequestTimeout.Value,
        KeepAliveTime = flags.KeepAliveTime.Value,
        KeepAliveTimeout = flags.KeepAliveTimeout.Value,
        Proxies = WebProxies.FromEnvironment((proxy, target) =>
            log.Info("calling the discovery service through a web proxy", ("endpoint", target), ("proxy", proxy))),
    }.ToOptions();

    private async Task<int> SizeAsync(string key, CancellationToken cancellation)
    {
        EtcdPair? pair = await RetryAsync(() => _client.GetAsync(key, cancellation), "get cluster size from discovery service",
            cancellation).ConfigureAwait(false);
        string text = pair?.ValueText ?? throw new DiscoveryException("discovery: size key not found");
        return int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int size) && size > 0
            ? size
            : throw new DiscoveryException("discovery: size key is bad");
    }

    /// <summary>Returns the registered members in the order of their registration.</summary>
    private Task<RangeResult> MembersAsync(string prefix, CancellationToken cancellation) => RetryAsync(
        () => _client.RangeAsync(KeyRange.Prefix(prefix), new RangeOptions { SortBy = SortField.CreateRevision }, cancellation),
        "get members from discovery service", cancellation);

    private static void CheckIsIncluded(RangeResult members, string own, int size)
    {
        if (members.Pairs.Count >= size && !members.Pairs.Take(size).Any(member => member.KeyText == own))
        {
            throw new DiscoveryException("discovery: cluster is full");
        }
    }

    /// <summary>
    /// Waits for a change under the prefix, from this revision on. Returns false if a compaction may have hidden one. In both
    /// cases the caller lists the members again.
    /// </summary>
    private async Task<bool> AwaitChangeAsync(string prefix, long revision, CancellationToken cancellation)
    {
        try
        {
            return await _client.FollowAsync(KeyRange.Prefix(prefix), new WatchOptions { StartRevision = revision }, cancellation)
                .AnyAsync(cancellation).ConfigureAwait(false);
        }
        catch (EtcdCompactedException)
        {
            return false;
        }
    }

    /// <summary>
    /// Retries a request after every etcd error except a denied permission, because the discovery service may not be running yet.
    /// The pauses grow from 2 s to 256 s.
    /// </summary>
    private async Task<T> RetryAsync<T>(Func<Task<T>> request, string what, CancellationToken cancellation)
    {
        for (TimeSpan pause = TimeSpan.FromSeconds(2); ; pause = DoublingPause.After(pause, s_longestPause))
        {
            try
            {
                return await request().ConfigureAwait(false);
            }
            catch (EtcdException error) when (error.Code != StatusCode.PermissionDenied)
            {
                log.Warn($"failed to {what}", ("endpoint", _flags.Endpoints.Text), ("error", error.Message),
                    ("retry-after", pause));
            }
            catch (EtcdException error)
            {
                throw new IOException($"failed to join discovery cluster ({error.Message})", error);
            }

            await Task.Delay(pause, cancellation).ConfigureAwait(false);
        }
    }
}
