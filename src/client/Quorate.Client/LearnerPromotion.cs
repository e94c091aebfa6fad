using Grpc.Core;
using Quorate.Client.Members;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// Requests the promotion of a learner. While authentication is on, it calls the leader if it can reach it. A follower of Go etcd
/// passes on no login by certificate, and in older releases none at all, and then repeats the request until it times out (spec 04
/// §4.4).
/// </summary>
internal static class LearnerPromotion
{
    public static async Task<MemberPromoteResponse> RequestAsync(EtcdClient client, ulong id, CancellationToken cancellation)
    {
        await using var members = new DirectMemberCalls(client.Connection) { LogsIn = true };
        string? leader = await FindLeaderIfNeededAsync(client, members, cancellation).ConfigureAwait(false);
        return await (leader is null ? client.CallAsync(Promote, isRead: false, cancellation)
            : members.CallAsync(leader, Promote, cancellation)).ConfigureAwait(false);

        AsyncUnaryCall<MemberPromoteResponse> Promote(CallInvoker calls, CallOptions options) =>
            new Cluster.ClusterClient(calls).MemberPromoteAsync(new MemberPromoteRequest { ID = id }, options);
    }

    /// <summary>Returns a URL at which the leader responds; null to call the client's endpoints as usual.</summary>
    private static async Task<string?> FindLeaderIfNeededAsync(EtcdClient client, DirectMemberCalls members,
        CancellationToken cancellation)
    {
        MemberListResponse list;
        try
        {
            if (!await MayNeedLoginAsync(client, cancellation).ConfigureAwait(false))
            {
                return null;
            }

            list = await ClusterObserver.ListMembersAsync(client.Connection, cancellation).ConfigureAwait(false);
        }
        catch (EtcdException error) when (!error.IsTransient)
        {
            // The endpoint is a proxy, or refuses the caller. The promotion then gets its own answer.
            return null;
        }

        // A firewall may hide the advertised URLs, so ask the client's own endpoints too, and do not wait for a whole timeout.
        using var search = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        search.CancelAfter(members.Timeout / 2);
        string?[] found = await Task.WhenAll(list.Members.Where(member => !member.IsLearner)
            .SelectMany(member => member.ClientURLs).Union(client.Options.Endpoints).Select(AskAsync)).ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
        return found.FirstOrDefault(url => url is not null);

        async Task<string?> AskAsync(string url)
        {
            try
            {
                StatusResponse status = await members.CallAsync(url, (calls, options) =>
                    new Maintenance.MaintenanceClient(calls).StatusAsync(new StatusRequest(), options), search.Token)
                    .ConfigureAwait(false);
                if (status.Header?.ClusterId != list.Header.ClusterId || status.Leader != status.Header.MemberId)
                {
                    return null;
                }

                await search.CancelAsync().ConfigureAwait(false);
                return url;
            }
            catch (Exception error) when (error is EtcdException or OperationCanceledException)
            {
                return null;
            }
        }
    }

    private static async Task<bool> MayNeedLoginAsync(EtcdClient client, CancellationToken cancellation)
    {
        try
        {
            return (await client.CallAsync((calls, options) => new Auth.AuthClient(calls)
                .AuthStatusAsync(new AuthStatusRequest(), options), isRead: true, cancellation).ConfigureAwait(false)).Enabled;
        }
        catch (EtcdException error) when (error.Code == StatusCode.Unimplemented)
        {
            // etcd 3.4 does not tell, but a login needs a token or a certificate.
            return client.Connection.Token is { Length: > 0 } || client.Options.Tls is not null;
        }
    }
}
