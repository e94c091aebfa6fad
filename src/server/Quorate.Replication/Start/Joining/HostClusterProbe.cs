using Grpc.Core;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Finds out which cluster runs at an endpoint of --join while this member starts. It asks the host's peer port as well as its
/// client port. The client port does not answer until its member has had a leader, and may require a login, which needs a quorum.
/// </summary>
internal sealed class HostClusterProbe(JoinSettings settings, HostState own, IJoinNetwork network, IPeerTransport transport)
{
    /// <summary>
    /// How many requests go at once to an endpoint that may be a load balancer. It can lead any of them to a host that does not
    /// serve, such as this one.
    /// </summary>
    private const int BalancedRequests = 3;

    private static readonly TimeSpan s_readTimeout = TimeSpan.FromSeconds(3);

    public async Task<HostState> AskAsync(JoinEndpoint endpoint, TimeSpan timeout, CancellationToken cancellation)
    {
        ClusterMember? known = own.Members.FirstOrDefault(member => endpoint.IsAmong(member.ClientUrls));
        IReadOnlyList<string> likely = known?.PeerUrls ?? GuessPeerUrls(endpoint);
        Task<RemoteCluster?> atPeerPort = transport.AskAsync([.. likely.Except(own.PeerUrls)], cancellation, timeout);
        Task<EndpointResult<MemberListing>> atClientPort =
            ListAnyAsync(endpoint, known is null ? BalancedRequests : 1, timeout, cancellation);
        HostState host = await atPeerPort.ConfigureAwait(false) is { } told ? HostState.Of(told, likely)
            : await atClientPort.ConfigureAwait(false) switch
            {
                { Answer: { } listing } => await listing.AskSenderAsync(transport, cancellation).ConfigureAwait(false),
                { Error: JoinFlagException { NeedsLogin: true } } => new HostState(0, null, [], []) { IsStarting = true },
                var failed => throw failed.Error!,
            };

        bool isRight = !host.Serves || new ClusterRelation(own, host).IsSameCluster
            || (!await IsMinorityLeftBehindAsync(endpoint, host, cancellation).ConfigureAwait(false)
                && await HasQuorumAsync(endpoint, host, cancellation).ConfigureAwait(false));
        return isRight ? host : host with { HasLeader = false };
    }

    /// <summary>
    /// Whether a host without a lineage belongs to the cluster of which this member is the forced recovery, and too few of its
    /// voters respond for a quorum. <see cref="HasQuorumAsync"/> cannot always show that: etcd 3.4 lists its members without a
    /// quorum, and a refused certificate says nothing. Mistaking such a survivor for a serving cluster would keep the only
    /// working member down. But voters may be silent only to this member, so the count is not believed if the host serves a
    /// read. If no voter responds at all, that read must time out.
    /// </summary>
    private async Task<bool> IsMinorityLeftBehindAsync(JoinEndpoint endpoint, HostState host, CancellationToken cancellation)
    {
        if (!(own.IsForcing || own.IsLoneRecovery) || host.Lineage is not null || host.ClusterId != own.ClusterId)
        {
            return false;
        }

        ClusterMember[] voters = [.. host.Members.Where(member => !member.IsLearner)];
        RemoteCluster?[] answers = await Task.WhenAll(voters.Select(voter =>
            transport.AskAsync([.. voter.PeerUrls.Except(own.PeerUrls)], cancellation, s_readTimeout))).ConfigureAwait(false);
        int responding = answers.Count(told => told?.ClusterId == host.ClusterId);
        if (2 * responding > voters.Length)
        {
            return false;
        }

        EtcdException? error = await TryReadKeyAsync(endpoint, cancellation).ConfigureAwait(false);
        if (error is { Code: not StatusCode.DeadlineExceeded } and not JoinFlagException)
        {
            // Go etcd fails a read when it gets a new leader.
            error = await TryReadKeyAsync(endpoint, cancellation).ConfigureAwait(false);
        }

        // A denied read counts as served, because Go etcd confirms its quorum before it checks permissions.
        return error is not (null or JoinFlagException { NeedsLogin: true })
            && (error.Code == StatusCode.DeadlineExceeded || responding > 0);
    }

    private async Task<EtcdException?> TryReadKeyAsync(JoinEndpoint endpoint, CancellationToken cancellation)
    {
        try
        {
            await network.ReadKeyAsync(endpoint, s_readTimeout, cancellation).ConfigureAwait(false);
            return null;
        }
        catch (EtcdException error)
        {
            return error;
        }
    }

    /// <summary>Sends several requests at once, and prefers an outcome that shows a cluster.</summary>
    private async Task<EndpointResult<MemberListing>> ListAnyAsync(JoinEndpoint endpoint, int count, TimeSpan timeout,
        CancellationToken cancellation)
    {
        Task<EndpointResult<MemberListing>>[] requests = [.. Enumerable.Range(0, count).Select(_ =>
            EndpointResult<MemberListing>.OfAsync(endpoint, at => network.ListAsync(at, false, timeout, cancellation)))];
        EndpointResult<MemberListing>[] outcomes = await Task.WhenAll(requests).ConfigureAwait(false);
        return Array.Find(outcomes, each => each.Error is null or JoinFlagException { NeedsLogin: true }) ?? outcomes[0];
    }

    /// <summary>
    /// Tests with a linearizable read whether another cluster serves. A read that fails because of this member's --join-* flags
    /// counts as a success. The host's own report is not enough: Go etcd does not report whether it has a leader, and any member
    /// needs some seconds to notice that it has lost its leader.
    /// </summary>
    private async Task<bool> HasQuorumAsync(JoinEndpoint endpoint, HostState host, CancellationToken cancellation)
    {
        Task<EndpointResult<MemberListing>> ReadAsync(JoinEndpoint at) => EndpointResult<MemberListing>
            .OfAsync(at, _ => network.ListAsync(at, isLinearizable: true, s_readTimeout, cancellation));

        EtcdException? error = (await ReadAsync(endpoint).ConfigureAwait(false)).Error;
        if (error is null or JoinFlagException)
        {
            return true;
        }

        // Only a timeout at the host itself shows that it has no quorum. A load balancer may have led the read elsewhere, and Go
        // etcd fails a read when it gets a new leader. So try once more, at the host's own URL if the endpoint is another.
        string[] urls = [.. host.Members.Where(member => member.IsAtAnyOf(host.PeerUrls))
            .SelectMany(member => DialableUrls.Of(member.ClientUrls, member.PeerUrls))];
        bool isDirect = endpoint.IsAmong(urls);
        if (isDirect && error.Code == StatusCode.DeadlineExceeded)
        {
            return false;
        }

        string? url = isDirect ? null : urls.Except(own.ClientUrls).FirstOrDefault();
        EndpointResult<MemberListing> second = await ReadAsync(url is null ? endpoint : new(url)).ConfigureAwait(false);
        return second.Answer?.ClusterId == host.ClusterId || second.Error is JoinFlagException { NeedsLogin: true };
    }

    /// <summary>
    /// Guesses the peer URL of a host of which only the client URL is known. Members usually have similar flags, so it assumes
    /// that the peer port is as far from the client port there as it is on this member.
    /// </summary>
    private string[] GuessPeerUrls(JoinEndpoint endpoint)
    {
        if (JoinEndpoint.Parse(endpoint.Url) is not { } other || JoinEndpoint.Parse(own.PeerUrls[0]) is not { } peer
            || own.ClientUrls.Select(JoinEndpoint.Parse).FirstOrDefault() is not { } client
            || other.Port + peer.Port - client.Port is not (> 0 and <= ushort.MaxValue and int port))
        {
            return [];
        }

        // If this member's peer URL has a host name, the other host's certificate probably covers its name too, so use that. But
        // a single URL in --join may be a name for all members; then use the address.
        string host = peer.HostNameType == UriHostNameType.Dns && settings.Urls.Count > 1 ? other.Host
            : endpoint.Address ?? other.Host;
        return [$"{peer.Scheme}://{(host.Contains(':') && host[0] != '[' ? $"[{host}]" : host)}:{port}"];
    }
}
