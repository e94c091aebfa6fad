using Microsoft.AspNetCore.Http;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using static Quorate.Server.Peers.PeerHttpHelpers;

namespace Quorate.Server.Peers;

/// <summary>Checks that the sender of a request to a peer URL belongs to the cluster of this member.</summary>
internal sealed class SenderClusterCheck(IPeerHandler handler, PeerTransport transport)
{
    /// <summary>
    /// Returns whether the sender's version, cluster id and lineage (the history of its data) are compatible with this member's
    /// (spec 04 §3.2). If they are not, it has responded with status 412.
    /// </summary>
    public async Task<bool> IsCompatibleAsync(HttpContext context)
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
            // Skip the check of the lineage for a removed member. A forced recovery removes members and changes the lineage, and
            // a refusal here would keep them from the response that tells them to stop. This is safe, because the messages of a
            // removed member are dropped later.
            return true;
        }

        string urls = headers[PeerHeaders.PeerUrls].ToString();
        if (sender != 0 && urls.Length > 0 && !handler.IsMember(sender))
        {
            handler.ReportStranger(sender, urls.Split(','));
        }

        if (transport.RefusesLineage(sender, urls, Lineage.Parse(headers[PeerHeaders.Lineage])))
        {
            await ErrorAsync(context, 412, "history mismatch");
            return false;
        }

        return true;
    }

    /// <summary>Sets the headers that tell to which cluster and lineage this member belongs.</summary>
    public void SetClusterId(HttpContext context)
    {
        context.Response.Headers[PeerHeaders.ClusterId] = transport.Identity.ClusterId.ToString("x");
        context.Response.Headers[PeerHeaders.Lineage] = handler.Lineage?.ToString();
    }

    /// <summary>Lets the transport answer a sender that this member does not know yet, at the URLs in its request.</summary>
    public void RegisterRemote(HttpContext context)
    {
        string? urls = context.Request.Headers[PeerHeaders.PeerUrls].FirstOrDefault();
        if (!string.IsNullOrEmpty(urls) && SenderOf(context) is var id and not 0 && transport.Find(id) is null
            && !handler.IsRemoved(id))
        {
            transport.AddRemote(id, urls.Split(','));
        }
    }
}
