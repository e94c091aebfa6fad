using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Quorate.Mvcc;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Requests;

namespace Quorate.Server.Peers;

/// <summary>
/// Requests to other members that are not raft messages (spec 04 §4). <see cref="IPeerTransport"/> describes each of them.
/// </summary>
internal sealed class PeerQueries(HttpClient client, UnixSocketUrls sockets)
{
    private static readonly TimeSpan s_versionLimit = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan s_downgradeLimit = TimeSpan.FromSeconds(10);

    /// <summary>The time limit for asking the leader to promote a learner, which it answers only after a commit.</summary>
    private static readonly TimeSpan s_commitLimit = TimeSpan.FromSeconds(15);

    /// <summary>The time limit for the notice of a removal. A hung member must be removable within etcdctl's 5 s.</summary>
    private static readonly TimeSpan s_noticeLimit = TimeSpan.FromSeconds(1.5);

    /// <summary>The time limit for the hash of a whole store.</summary>
    private static readonly TimeSpan s_hashLimit = TimeSpan.FromMinutes(30);

    public PeerDialFailures Failures { get; } = new();

    /// <param name="asker">The id of this member; null before it has one.</param>
    public async Task<RemoteCluster?> GetClusterAsync(IReadOnlyList<string> urls, ulong? asker, TimeSpan timeout,
        CancellationToken cancellation)
    {
        var query = new Query(HttpMethod.Get, "/members", timeout) { Headers = [(PeerHeaders.ServerFrom, asker?.ToString("x"))] };
        foreach (string url in urls)
        {
            long start = Stopwatch.GetTimestamp();
            if (await AskAsync<RemoteCluster?>([url], query, ReadCluster, _ => null, cancellation).ConfigureAwait(false)
                is { } cluster)
            {
                return cluster;
            }

            if (Failures.MayHaveWrongScheme(url) && timeout - Stopwatch.GetElapsedTime(start) is { Ticks: > 0 } rest)
            {
                await TryOtherSchemeAsync(url, rest, cancellation).ConfigureAwait(false);
            }
        }

        return null;
    }

    /// <summary>
    /// Finds out whether a server wants the other scheme, as etcdctl does for an endpoint. The request carries nothing about this
    /// member, and its response serves only the advice.
    /// </summary>
    private async Task TryOtherSchemeAsync(string url, TimeSpan timeout, CancellationToken cancellation)
    {
        string other = DialAdvice.WithOtherScheme(url);
        Failures.NoteOtherScheme(url, await AskAsync([other], new Query(HttpMethod.Get, "/version", timeout), (_, _) => true,
            PeerDialFailures.ShowsTls, cancellation).ConfigureAwait(false));
    }

    public Task<PeerVersion?> GetVersionAsync(ClusterMember member, CancellationToken cancellation) =>
        AskAsync<PeerVersion?>(member.PeerUrls, new Query(HttpMethod.Get, "/version", s_versionLimit), (_, body) =>
        {
            using JsonDocument document = JsonDocument.Parse(body);
            return new PeerVersion(
                document.RootElement.GetProperty("etcdserver").GetString() ?? "",
                document.RootElement.GetProperty("etcdcluster").GetString() ?? "");
        }, _ => null, cancellation);

    public Task<string?> ProbeAsync(IReadOnlyList<string> urls, CancellationToken cancellation) =>
        AskAsync<string?>(urls, new Query(HttpMethod.Get, "/version", s_versionLimit), (_, _) => null, PeerTransport.Describe,
            cancellation);

    /// <summary>A connection needs no work of the peer's process. Only a request finds a peer behind an HTTP proxy.</summary>
    public async Task<bool> IsListeningAsync(string url, CancellationToken cancellation)
    {
        Task<string?> probing = ProbeAsync([url], cancellation);
        bool accepts = await AcceptsConnectionAsync(url, cancellation).ConfigureAwait(false);
        return await probing.ConfigureAwait(false) is null || accepts;
    }

    public Task<bool?> GetDowngradeEnabledAsync(ClusterMember member, CancellationToken cancellation) =>
        AskAsync<bool?>(member.PeerUrls, new Query(HttpMethod.Get, "/downgrade/enabled", s_downgradeLimit), (response, body) =>
        {
            response.EnsureSuccessStatusCode();
            return bool.Parse(Encoding.UTF8.GetString(body));
        }, _ => null, cancellation);

    public Task<byte[]?> PostLeaseAsync(ClusterMember leader, string path, byte[] request, CancellationToken cancellation)
    {
        string type = path == RenewalBatch.Path ? "application/octet-stream" : "application/protobuf";
        var query = new Query(HttpMethod.Post, path, Timeout.InfiniteTimeSpan) { Body = (type, request) };
        return AskAsync(leader.PeerUrls, query, (response, body) => response.StatusCode switch
        {
            HttpStatusCode.OK => body,
            HttpStatusCode.NotFound => null,
            HttpStatusCode.RequestTimeout => throw EtcdErrors.TimedOutWaitingForApply,

            // A proxy between the members may refuse the path for batches of renewals, which only Quorate has. Treat that like
            // the 404 of a leader that lacks the path.
            HttpStatusCode.Forbidden or HttpStatusCode.MethodNotAllowed when path == RenewalBatch.Path => null,
            _ => throw new HttpRequestException(Encoding.UTF8.GetString(body)),
        }, failure => throw failure, cancellation);
    }

    public Task PromoteAsync(ClusterMember leader, ulong id, ForwardedCaller? caller, ulong clusterId, Lineage? lineage,
        CancellationToken cancellation)
    {
        var query = new Query(HttpMethod.Post, $"/members/promote/{id}", s_commitLimit)
        {
            Headers =
            [
                ("Authorization", caller?.Token),
                (PeerHeaders.User, caller?.User is { } user ? Uri.EscapeDataString(user) : null),
                (PeerHeaders.ClusterId, clusterId.ToString("x")), (PeerHeaders.Lineage, lineage?.ToString()),
            ],
        };
        return AskAsync(leader.PeerUrls, query, (response, body) => response.StatusCode switch
        {
            _ when ReadRefusal(response) is { } refusal => throw refusal,
            HttpStatusCode.NotFound => throw EtcdErrors.MemberNotFound,
            HttpStatusCode.PreconditionFailed when body.AsSpan().IndexOf("in sync with leader"u8) >= 0 =>
                throw EtcdErrors.LearnerNotReady,
            HttpStatusCode.PreconditionFailed => throw EtcdErrors.MemberNotLearner,
            HttpStatusCode.InternalServerError => throw new UnexplainedFailureException(),
            _ => response.EnsureSuccessStatusCode().StatusCode,
        }, _ => throw EtcdErrors.TimedOut, cancellation);
    }

    public Task AnnounceRemovalAsync(ClusterMember member, ulong clusterId, Lineage? lineage, bool isWithdrawn)
    {
        var query = new Query(isWithdrawn ? HttpMethod.Delete : HttpMethod.Put, PeerEndpoints.RemovalPath, s_noticeLimit)
        {
            Headers =
            [
                (PeerHeaders.ClusterId, clusterId.ToString("x")), (PeerHeaders.Lineage, lineage?.ToString()),
                (PeerHeaders.RaftTo, member.HexId),
            ],
        };
        return Task.WhenAll(member.PeerUrls.Select(url => AskAsync([url], query, (_, _) => true, _ => false, default)));
    }

    public Task<KeyHash?> GetHashAsync(ClusterMember member, ulong clusterId, Lineage? lineage, long revision,
        CancellationToken cancellation)
    {
        string request = string.Create(CultureInfo.InvariantCulture, $"{{\"revision\":{revision}}}");
        var query = new Query(HttpMethod.Get, "/members/hashkv", s_hashLimit)
        {
            Headers = [(PeerHeaders.ClusterId, clusterId.ToString("x")), (PeerHeaders.Lineage, lineage?.ToString())],
            Body = ("application/json", Encoding.ASCII.GetBytes(request)),
        };

        // Older patch releases of etcd do not check the request's cluster id, but they send their own. So ignore a hash that
        // comes with the id of another cluster.
        return AskAsync<KeyHash?>(member.PeerUrls, query, (response, body) =>
            response.IsSuccessStatusCode && (PeerHeaders.ClusterIdOf(response) ?? clusterId) == clusterId
                ? ReadHash(body, revision)
                : null, _ => null, cancellation);
    }

    private static KeyHash ReadHash(byte[] body, long revision)
    {
        static long Number(JsonElement element, string name) =>
            element.TryGetProperty(name, out JsonElement value) ? value.GetInt64() : 0;

        using JsonDocument document = JsonDocument.Parse(body);
        JsonElement root = document.RootElement;
        long current = root.TryGetProperty("header", out JsonElement header) ? Number(header, "revision") : 0;
        return new KeyHash((uint)Number(root, "hash"), revision, Number(root, "compact_revision"), current);
    }

    private static RemoteCluster ReadCluster(HttpResponseMessage response, byte[] body)
    {
        ulong clusterId = PeerHeaders.ClusterIdOf(response.EnsureSuccessStatusCode())
            ?? throw new FormatException("the server there is not a member of an etcd cluster");
        string? standing = PeerHeaders.TextOf(response, PeerHeaders.Standing);
        using JsonDocument document = JsonDocument.Parse(body);
        return new RemoteCluster(clusterId,
            [.. document.RootElement.EnumerateArray().Select(member => ClusterMember.FromJson(member, out _))],
            PeerHeaders.NumberOf(response, PeerHeaders.AppliedIndex, NumberStyles.None))
        {
            Report = MemberStateHeader.Parse(PeerHeaders.TextOf(response, MemberStateHeader.Name)),
            Lineage = PeerHeaders.LineageOf(response),
            Settings = new(PeerHeaders.TextOf(response, PeerHeaders.Settings)),
            HasDiverged = response.Headers.Contains(PeerHeaders.Diverged),
            SpareBytes = (long?)PeerHeaders.NumberOf(response, PeerHeaders.DiskLow, NumberStyles.None),
            Quota = PeerHeaders.NumberOf(response, PeerHeaders.Quota, NumberStyles.None),
            StatusOfAsker = Enum.TryParse(standing, out MemberIdStatus known) ? known : null,
        };
    }

    private static EtcdException? ReadRefusal(HttpResponseMessage response) =>
        PeerHeaders.TextOf(response, PeerHeaders.Refusal)?.Split(' ') is [string code, string message, string advice]
        && Enum.TryParse(code, out Grpc.Core.StatusCode status)
            ? new EtcdException(status, Uri.UnescapeDataString(message)) { Advice = Uri.UnescapeDataString(advice) }
            : null;

    /// <summary>Sends a query to one URL after another, until one gives a usable answer.</summary>
    /// <param name="read">Converts a response and its body. If it finds them malformed, the next URL is tried.</param>
    /// <param name="otherwise">Called with the last error if all URLs have failed. It returns the result, or throws.</param>
    private async Task<T> AskAsync<T>(IReadOnlyList<string> urls, Query query, Func<HttpResponseMessage, byte[], T> read,
        Func<Exception, T> otherwise, CancellationToken cancellation)
    {
        Exception? failure = null;
        foreach (string url in urls)
        {
            try
            {
                using HttpRequestMessage request = query.ToRequest(sockets.ToHttp(url));
                using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
                limit.CancelAfter(query.Limit);
                using HttpResponseMessage response = await client.SendAsync(request, limit.Token).ConfigureAwait(false);
                Failures.Remove(url);
                return read(response, await response.Content.ReadAsByteArrayAsync(cancellation).ConfigureAwait(false));
            }
            catch (Exception error) when (PeerTransport.IsFailure(error)
                || error is JsonException or KeyNotFoundException or FormatException)
            {
                cancellation.ThrowIfCancellationRequested();
                failure = error;
                Failures.Add(url, error);
            }
        }

        return otherwise(failure ?? new HttpRequestException("the member has no peer URL"));
    }

    private static async Task<bool> AcceptsConnectionAsync(string text, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(s_versionLimit);
        try
        {
            EtcdUrl url = EtcdUrl.Parse(text);
            EndPoint place = url.IsUnix ? new UnixDomainSocketEndPoint(url.UnixPath) : new DnsEndPoint(url.Host, url.Port);
            using Socket connection = await Dialer.Default.ConnectAsync(place, limit.Token).ConfigureAwait(false);
            return true;
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException or FormatException
            or ArgumentException)
        {
            return false;
        }
    }

    /// <param name="Limit">The time limit for each URL.</param>
    private sealed record Query(HttpMethod Method, string Path, TimeSpan Limit)
    {
        public (string Name, string? Value)[] Headers { get; init; } = [];

        public (string Type, byte[]? Bytes) Body { get; init; }

        public HttpRequestMessage ToRequest(string url)
        {
            var request = new HttpRequestMessage(Method, url + Path);
            foreach ((string name, string? value) in Headers.Where(header => header.Value is not null))
            {
                request.Headers.TryAddWithoutValidation(name, value);
            }

            if (Body.Bytes is not null)
            {
                request.Content = new ByteArrayContent(Body.Bytes) { Headers = { ContentType = new(Body.Type) } };
            }

            return request;
        }
    }
}
