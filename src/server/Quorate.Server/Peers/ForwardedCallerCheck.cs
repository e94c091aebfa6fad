using Microsoft.AspNetCore.Http;
using Quorate.Auth;
using Quorate.Http.Callers;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.Tls;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Requests;
using Quorate.Replication.Running;

namespace Quorate.Server.Peers;

/// <summary>Decides whether the caller of a promotion that arrives at the peer port has the role root (spec 04 §4.4).</summary>
/// <remarks>
/// A token proves itself. A login by certificate cannot be forwarded, so the follower names the user, as it does in each log
/// entry. Only a member may do that. A verified certificate alone does not show one, because clients and other clusters often
/// share the CA of the peers. Nor does it show a checked caller: a follower that has not yet learned that authentication is on
/// forwards anybody's request. Such a request names no user.
/// </remarks>
internal static class ForwardedCallerCheck
{
    /// <summary>Returns what to pass on if this member has to forward the request in turn.</summary>
    /// <exception cref="EtcdException">The caller is refused. It has advice, so that the follower passes it on.</exception>
    public static async Task<ForwardedCaller> AdmitAsync(Member member, HttpContext context)
    {
        string? token = context.Request.Headers.Authorization.FirstOrDefault();
        var caller = new ForwardedCaller(token, token is null ? FindNamedUser(member, context) : null);
        await member.CatchUpWithLoginAsync(token, context.RequestAborted);
        try
        {
            member.Auth.CheckAdmin(Identify(member.Auth, caller));
            return caller;
        }
        catch (EtcdException) when (caller is (null, null))
        {
            throw member.Cluster.Members.TryGetValue(member.LeaderId, out ClusterMember? leader)
                ? PromotionCheck.ReferTo(leader) : Protocol.EtcdErrors.NoLeader;
        }
        catch (EtcdException refusal)
        {
            throw refusal.With("the leader has refused the caller: log in again, as a user with the role root");
        }
    }

    private static AuthInfo? Identify(AuthStore auth, ForwardedCaller caller) => caller switch
    {
        _ when !auth.IsEnabled => null,
        { Token: { } token } => auth.Resolve(token),
        { User: { } user } => auth.View.Identify(user),
        _ => null,
    };

    /// <summary>Returns the user that a request names; null if there is none, or the sender may be no member.</summary>
    private static string? FindNamedUser(Member member, HttpContext context)
    {
        IHeaderDictionary headers = context.Request.Headers;
        if (headers[PeerHeaders.User].FirstOrDefault() is not { } user
            || headers[PeerHeaders.ClusterId] != $"{member.ClusterId:x}"
            || Lineage.Differ(Lineage.Parse(headers[PeerHeaders.Lineage]), member.Lineage)
            || VerifiedCaller.Of(context.Features)?.ClientCertificate is not { } certificate)
        {
            return null;
        }

        var names = CertificateNames.Of(certificate);
        bool isMember = member.Cluster.Sorted.SelectMany(each => each.PeerUrls)
            .Any(url => EtcdUrl.GetValidationError(url) is null && names.Match(EtcdUrl.Parse(url).Host));
        return isMember ? Uri.UnescapeDataString(user) : null;
    }
}
