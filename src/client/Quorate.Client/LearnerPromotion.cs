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

            Task<MemberPromoteResponse> direct = leader.CallAsync(Promote, ending.Token);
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

    /// <summary>Returns null if the leader responds neither at its advertised URLs nor at an endpoint.</summary>
    /// <remarks>
    /// Anybody may listen at an advertised URL, so no password goes there. Nor does the token if several members advertise the
    /// URL, as they do with etcd's default, localhost.
    /// </remarks>
    private static async Task<LeaderSearch.Leader?> FindLeaderAsync(EtcdClient client, DirectMemberCalls members,
        CancellationToken cancellation)
    {
        ulong leader;
        MemberListResponse list;
        try
        {
            leader = (await client.CallAsync(LeaderSearch.ReadStatus, isRead: true, cancellation).ConfigureAwait(false)).Leader;
            list = await ClusterObserver.ListMembersAsync(client.Connection, cancellation).ConfigureAwait(false);
        }
        catch (EtcdException)
        {
            // The endpoint is a proxy, refuses the caller or is down. The forwarded request reports that.
            return null;
        }

        members.Urls.Learn(list);
        ILookup<bool, string> advertised = list.Members
            .SelectMany(member => member.ClientURLs, (member, url) => (IsLeader: member.ID == leader, Url: url))
            .ToLookup(each => each.IsLeader, each => each.Url);
        return await new LeaderSearch(client.Connection, members).FindAsync(advertised[true].Except(advertised[false]),
            header => header.ClusterId == list.Header.ClusterId, cancellation).ConfigureAwait(false);
    }
}
