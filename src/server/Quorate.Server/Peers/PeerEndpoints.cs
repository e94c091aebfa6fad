using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.Http;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Requests;
using Quorate.Replication.Running;
using static Quorate.Server.Peers.PeerHttpHelpers;

namespace Quorate.Server.Peers;

/// <summary>Passes each request to a member's peer URLs to its handler (spec 04 §4).</summary>
internal sealed class PeerEndpoints
{
    // The next five paths are Quorate's extensions to etcd's peer protocol.

    /// <summary>
    /// The path at which a member that has lost its database receives the copy that it has requested from another member. Only
    /// <see cref="DatabaseReceiver"/> serves it, during the member's start; <see cref="HandleAsync"/> answers it with 404.
    /// </summary>
    internal const string DatabasePath = "/quorate/database";

    /// <summary>The path at which a member is asked for a copy of its database by a member that has lost its own.</summary>
    internal const string DatabaseRequestPath = "/quorate/database/request";

    /// <summary>The path at which a member receives a batch of database pages of a <see cref="PreCopy"/>.</summary>
    internal const string PagesPath = "/quorate/snapshot/pages";

    /// <summary>
    /// The path at which a member receives the snapshot together with the last pages of a <see cref="PreCopy"/>.
    /// </summary>
    internal const string FinishPath = "/quorate/snapshot/finish";

    /// <summary>The path at which a member gets a <see cref="RemovalNotice"/> by PUT, and its withdrawal by DELETE.</summary>
    internal const string RemovalPath = "/quorate/removal";

    /// <summary>How long the sender of a POST request's body may send nothing before the read fails.</summary>
    internal static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(5);

    private readonly Member _member;
    private readonly PeerTransport _transport;
    private readonly RaftHandler _raft;
    private readonly SnapshotHandler _snapshots;
    private readonly ClusterRequestHandler _cluster;
    private readonly LeaseHandler _leases;

    public PeerEndpoints(Member member, IPeerHandler handler, PeerTransport transport)
    {
        var senders = new SenderClusterCheck(handler, transport);
        _member = member;
        _transport = transport;
        _raft = new RaftHandler(handler, transport, senders);
        _snapshots = new SnapshotHandler(member, handler, transport, senders);
        _cluster = new ClusterRequestHandler(member, handler, transport, senders);
        _leases = new LeaseHandler(member);
    }

    public Task HandleAsync(HttpContext context)
    {
        string path = context.Request.Path.Value ?? "/";
        if (context.Request.Method == "POST")
        {
            context.Request.Body = new ReadTimeoutStream(context.Request.Body, ReadTimeout);
        }

        return path switch
        {
            "/raft" => OnlyAsync("POST", context, _raft.PostMessageAsync),
            "/raft/snapshot" or PagesPath or FinishPath => OnlyAsync("POST", context, _snapshots.PostSnapshotAsync),
            "/raft/probing" => ProbeAsync(context),
            DatabaseRequestPath => OnlyAsync("POST", context, _snapshots.SendDatabaseAsync),
            RemovalPath when context.Request.Method is "PUT" or "DELETE" => _cluster.ReceiveRemovalNoticeAsync(context),
            "/members" => OnlyAsync("GET", context, _cluster.GetMembersAsync),
            "/version" => OnlyAsync("GET", context, GetVersionAsync),
            "/leases" => _leases.RenewLeaseAsync(context),
            RenewalBatch.Path => _leases.RenewLeasesAsync(context),
            "/leases/internal" => _leases.LeaseTimeToLiveAsync(context),
            "/downgrade/enabled" => OnlyAsync("GET", context, _cluster.DowngradeEnabledAsync),
            "/members/hashkv" => OnlyAsync("GET", context, _cluster.HashAsync),
            _ when path.StartsWith("/raft/stream/", StringComparison.Ordinal) =>
                OnlyAsync("GET", context, _ => _raft.StreamAsync(context, path["/raft/stream/".Length..])),
            _ when path.StartsWith("/members/promote/", StringComparison.Ordinal) =>
                OnlyAsync("POST", context, _ => _cluster.PromoteAsync(context, path["/members/promote/".Length..])),
            _ => ErrorAsync(context, 404, "404 page not found"),
        };
    }

    /// <summary>Returns the JSON of /version, which the client URLs serve too.</summary>
    public static byte[] VersionJson(Member member)
    {
        string cluster = member.Cluster.Version is { } version ? $"{version.Major}.{version.Minor}.0" : "not_decided";
        string json = MemberJson.Object(writer =>
        {
            writer.WriteString("etcdserver", member.AdvertisedVersion);
            writer.WriteString("etcdcluster", cluster);
            if (member.Options.CompatVersion >= new Version(3, 6))
            {
                string storage = StorageVersion.Of(member);
                writer.WriteString("storage", storage.Length > 0 ? storage : "3.5.0");
            }
        });
        return Encoding.UTF8.GetBytes(json);
    }

    private static Task OnlyAsync(string method, HttpContext context, RequestDelegate handle)
    {
        if (context.Request.Method == method)
        {
            return handle(context);
        }

        context.Response.Headers.Allow = method;
        return ErrorAsync(context, 405, "Method Not Allowed");
    }

    private Task ProbeAsync(HttpContext context)
    {
        string now = _transport.Time.GetUtcNow().ToString("yyyy-MM-dd'T'HH:mm:ss.fffffff'00Z'", CultureInfo.InvariantCulture);
        return SendAsync(context, "text/plain; charset=utf-8", Encoding.UTF8.GetBytes($"{{\"OK\":true,\"Now\":\"{now}\"}}\n"));
    }

    private Task GetVersionAsync(HttpContext context) => SendAsync(context, "application/json", VersionJson(_member));
}
