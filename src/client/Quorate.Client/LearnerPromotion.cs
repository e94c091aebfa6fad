using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Client.Members;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// Requests the promotion of a learner at the client's endpoints, and at the leader itself if that does not accept a forwarded
/// login. A Quorate follower says so at once. A follower of Go etcd repeats the request until it times out (spec 04 §4.4), so
/// its silence counts too.
/// </summary>
internal static class LearnerPromotion
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(1);

    public static async Task<MemberPromoteResponse> RequestAsync(EtcdClient client, ulong id, CancellationToken cancellation)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        Task<MemberPromoteResponse> forwarded = client.CallAsync(Promote, isRead: false, ending.Token);
        try
        {
            await ((Task)forwarded).WaitAsync(s_patience, client.Options.NetworkTime, cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            bool mayHaveLogin = client.Options is not { User: null, Token: null, Tls: null };
            if (!mayHaveLogin || IsSettled(forwarded))
            {
                return await forwarded.ConfigureAwait(false);
            }

            await using var members = new DirectMemberCalls(client.Connection);
            if (await FindLeaderAsync(client, members, cancellation).ConfigureAwait(false) is not { } leader
                || IsSettled(forwarded))
            {
                return await forwarded.ConfigureAwait(false);
            }

            Task<MemberPromoteResponse> direct = members.CallAsync(leader, Promote, ending.Token);
            return await ChooseAsync(forwarded, direct).ConfigureAwait(false);
        }
        finally
        {
            await ending.CancelAsync().ConfigureAwait(false);
            await ((Task)forwarded).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        AsyncUnaryCall<MemberPromoteResponse> Promote(CallInvoker calls, CallOptions options) =>
            new Cluster.ClusterClient(calls).MemberPromoteAsync(new MemberPromoteRequest { ID = id }, options);
    }

    /// <summary>
    /// Returns the leader's answer, unless the forwarded request was merely slow, and has promoted the learner. The leader then
    /// refuses or drops the second one.
    /// </summary>
    private static async Task<MemberPromoteResponse> ChooseAsync(Task<MemberPromoteResponse> forwarded,
        Task<MemberPromoteResponse> direct)
    {
        DuplexCalls.Abandon(direct);
        await Task.WhenAny(forwarded, direct).ConfigureAwait(false);
        if (direct.Exception?.InnerException is EtcdException { Kind: EtcdErrorKind.MemberNotLearner })
        {
            await ((Task)forwarded).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return await (forwarded.IsCompletedSuccessfully ? forwarded : direct).ConfigureAwait(false);
    }

    /// <summary>Whether a request has an outcome that a call to the leader would not change.</summary>
    private static bool IsSettled(Task request) =>
        request.IsCompleted && request.Exception?.InnerException is not EtcdException { Kind: EtcdErrorKind.NotLeader };

    /// <summary>Returns a URL at which the leader responds; null if there is none.</summary>
    /// <remarks>
    /// Anybody may listen at an advertised URL, so no password goes there. Nor does the token if several members advertise the
    /// URL, as they do with etcd's default, localhost.
    /// </remarks>
    private static async Task<string?> FindLeaderAsync(EtcdClient client, DirectMemberCalls members,
        CancellationToken cancellation)
    {
        ulong leader;
        MemberListResponse list;
        try
        {
            leader = (await client.CallAsync(ReadStatus, isRead: true, cancellation).ConfigureAwait(false)).Leader;
            list = await ClusterObserver.ListMembersAsync(client.Connection, cancellation).ConfigureAwait(false);
        }
        catch (EtcdException)
        {
            // The endpoint is a proxy, refuses the caller or is down. The forwarded request reports that.
            return null;
        }

        // A firewall may hide the advertised URLs, so ask the client's own endpoints too.
        ILookup<bool, string> advertised = list.Members
            .SelectMany(member => member.ClientURLs, (member, url) => (IsLeader: member.ID == leader, Url: url))
            .ToLookup(each => each.IsLeader, each => each.Url);
        using var search = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        string?[] found = await Task.WhenAll(advertised[true].Except(advertised[false]).Union(client.Options.Endpoints)
            .Select(AskAsync)).ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
        return found.FirstOrDefault(url => url is not null);

        async Task<string?> AskAsync(string url)
        {
            try
            {
                StatusResponse status = await members.CallAsync(url, ReadStatus, search.Token).ConfigureAwait(false);
                if (status.Header?.ClusterId != list.Header.ClusterId || status.Header.MemberId != leader)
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

    private static AsyncUnaryCall<StatusResponse> ReadStatus(CallInvoker calls, CallOptions options) =>
        new Maintenance.MaintenanceClient(calls).StatusAsync(new StatusRequest(), options);
}
