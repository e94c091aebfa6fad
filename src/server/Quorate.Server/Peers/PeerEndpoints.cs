using System.ComponentModel;
using System.Globalization;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Quorate.Replication;
using Quorate.Replication.Membership;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Server.Peers;

/// <summary>Handles the requests to a member's peer URLs (spec 04 §4).</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class PeerEndpoints(IMember member, IPeerHandler handler, PeerTransport transport)
{
    // The next four paths are Quorate's extensions to etcd's peer protocol.

    /// <summary>Where a member that has lost its database receives another member's. Otherwise the path does not exist.</summary>
    internal const string DatabasePath = "/quorate/database";

    /// <summary>Where a member that has lost its database requests another member's.</summary>
    internal const string DatabaseRequestPath = "/quorate/database/request";

    /// <summary>Receives some pages of a <see cref="PreCopy"/>.</summary>
    internal const string PagesPath = "/quorate/snapshot/pages";

    /// <summary>Receives the snapshot with the last pages of a <see cref="PreCopy"/>.</summary>
    internal const string FinishPath = "/quorate/snapshot/finish";

    private const int MaxMessage = 64 * 1024 * 1024;
    private const int MaxLeaseBody = 64 * 1024;

    private static readonly TimeSpan s_applyWait = TimeSpan.FromSeconds(1);

    /// <summary>How long the sender of a body may send nothing.</summary>
    internal static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(5);

    public Task HandleAsync(HttpContext context)
    {
        string path = context.Request.Path.Value ?? "/";
        if (context.Request.Method == "POST")
        {
            context.Request.Body = new ReadTimeoutStream(context.Request.Body, ReadTimeout);
        }

        return path switch
        {
            "/raft" => PostMessageAsync(context),
            "/raft/snapshot" or PagesPath or FinishPath => PostSnapshotAsync(context),
            "/raft/probing" => ProbeAsync(context),
            DatabaseRequestPath => SendDatabaseAsync(context),
            "/members" => GetMembersAsync(context),
            "/version" => GetVersionAsync(context),
            "/leases" => RenewLeaseAsync(context),
            "/leases/internal" => LeaseTimeToLiveAsync(context),
            "/downgrade/enabled" => DowngradeEnabledAsync(context),
            "/members/hashkv" => HashAsync(context),
            _ when path.StartsWith("/raft/stream/", StringComparison.Ordinal) =>
                StreamAsync(context, path["/raft/stream/".Length..]),
            _ when path.StartsWith("/members/promote/", StringComparison.Ordinal) =>
                PromoteAsync(context, path["/members/promote/".Length..]),
            _ => ErrorAsync(context, 404, "404 page not found"),
        };
    }

    /// <summary>Returns the JSON of /version, which the client URLs serve too.</summary>
    public static byte[] VersionJson(IMember member)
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

    private async Task ProbeAsync(HttpContext context)
    {
        string now = transport.Time.GetUtcNow().ToString("yyyy-MM-dd'T'HH:mm:ss.fffffff'00Z'", CultureInfo.InvariantCulture);
        context.Response.ContentType = "text/plain; charset=utf-8";
        await context.Response.WriteAsync($"{{\"OK\":true,\"Now\":\"{now}\"}}\n", context.RequestAborted);
    }

    private async Task GetVersionAsync(HttpContext context)
    {
        if (await IsVerbAsync(context, "GET"))
        {
            context.Response.ContentType = "application/json";
            await context.Response.Body.WriteAsync(VersionJson(member), context.RequestAborted);
        }
    }

    /// <summary>Checks whether the sender's version and cluster are compatible with this member (spec 04 §3.2).</summary>
    private async Task<bool> IsCompatibleAsync(HttpContext context)
    {
        SetClusterId(context);
        IHeaderDictionary headers = context.Request.Headers;
        Version server = EtcdVersion.ParseMinor(headers[PeerHeaders.ServerVersion].FirstOrDefault() ?? "2.0.0")
            ?? new Version(2, 0);
        Version lowest = EtcdVersion.ParseMinor(headers[PeerHeaders.MinClusterVersion].FirstOrDefault() ?? "2.0.0")
            ?? new Version(2, 0);
        if (server < new Version(3, 0) || lowest > EtcdVersion.ParseMinor(transport.Identity.Version))
        {
            await ErrorAsync(context, 412, "incompatible version");
            return false;
        }

        if (headers[PeerHeaders.ClusterId] != transport.Identity.ClusterId.ToString("x"))
        {
            transport.Log.Warn("request cluster ID mismatch", transport.Log.Local,
                ("local-member-cluster-id", transport.Identity.ClusterId.ToString("x")),
                ("local-member-server-version", transport.Identity.Version),
                ("local-member-server-minimum-cluster-version", PeerHeaders.LowestCluster),
                ("remote-peer-server-name", headers[PeerHeaders.ServerFrom].ToString()),
                ("remote-peer-server-version", server.ToString(2)),
                ("remote-peer-server-minimum-cluster-version", lowest.ToString(2)),
                ("remote-peer-cluster-id", headers[PeerHeaders.ClusterId].ToString()));
            await ErrorAsync(context, 412, "cluster ID mismatch");
            return false;
        }

        ulong sender = SenderOf(context);
        if (handler.IsRemoved(sender))
        {
            // Its messages are dropped anyway. After a forced recovery it has another history, and must still learn to stop.
            return true;
        }

        string urls = headers[PeerHeaders.PeerUrls].ToString();
        if (sender != 0 && urls.Length > 0 && !handler.IsMember(sender))
        {
            handler.ReportStranger(sender, urls.Split(','));
        }

        if (transport.RefusesHistory(sender, urls, History.Parse(headers[PeerHeaders.History])))
        {
            await ErrorAsync(context, 412, "history mismatch");
            return false;
        }

        return true;
    }

    /// <summary>Sets the headers that tell to which cluster and history this member belongs.</summary>
    private void SetClusterId(HttpContext context)
    {
        context.Response.Headers[PeerHeaders.ClusterId] = transport.Identity.ClusterId.ToString("x");
        context.Response.Headers[PeerHeaders.History] = handler.History?.ToString();
    }

    private static async Task<bool> IsVerbAsync(HttpContext context, string verb)
    {
        if (context.Request.Method == verb)
        {
            return true;
        }

        context.Response.Headers.Allow = verb;
        await ErrorAsync(context, 405, "Method Not Allowed");
        return false;
    }

    private static async Task<byte[]> ReadBodyAsync(HttpContext context, long limit)
    {
        if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } size)
        {
            size.MaxRequestBodySize = limit;
        }

        using var buffer = new MemoryStream();
        await context.Request.Body.CopyToAsync(buffer, context.RequestAborted);
        return buffer.ToArray();
    }

    private static Task ErrorAsync(HttpContext context, int status, string text)
    {
        context.Response.StatusCode = status;
        context.Response.ContentType = "text/plain; charset=utf-8";
        context.Response.Headers["X-Content-Type-Options"] = "nosniff";
        return context.Response.WriteAsync(text + "\n", context.RequestAborted);
    }

    private static Task InternalErrorAsync(HttpContext context)
    {
        context.Response.StatusCode = 500;
        context.Response.ContentType = "application/json";
        return context.Response.WriteAsync("{\"message\":\"Internal Server Error\"}", context.RequestAborted);
    }

    private static Task WriteJsonAsync(HttpContext context, string json)
    {
        context.Response.ContentType = "application/json";
        return context.Response.WriteAsync(json, context.RequestAborted);
    }
}
