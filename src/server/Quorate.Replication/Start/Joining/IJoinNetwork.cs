using Quorate.Protocol;
using Quorate.Protocol.Verdicts;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// The network as a joining member uses it: calls to the client ports of other members. Each call has a time limit. It throws an
/// <see cref="EtcdException"/> if it is refused or gets no answer; a change may still be made after that.
/// </summary>
internal interface IJoinNetwork
{
    /// <summary>
    /// The ids under which other members have called this member's peer port in the last seconds, while it had no id. Members
    /// keep calling each peer to which they are not connected.
    /// </summary>
    IReadOnlyCollection<ulong> CalledIds { get; }

    /// <summary>
    /// The peer URLs that those callers claim to have. Anybody could have called, so they are only shown to the operator.
    /// </summary>
    IReadOnlyCollection<string> Callers => [];

    /// <summary>Returns an endpoint for each address of a URL, and at least one.</summary>
    Task<IReadOnlyList<JoinEndpoint>> ResolveAsync(string url, CancellationToken cancellation);

    /// <summary>Whether the endpoint's address belongs to another host than this one; false if its address is unknown.</summary>
    bool IsOnOtherHost(JoinEndpoint endpoint);

    /// <summary>Logs in again, and throws a <see cref="JoinFlagException"/> if the user may not change the members.</summary>
    Task CheckCredentialsAsync(JoinEndpoint endpoint, CancellationToken cancellation);

    Task<MemberListing> ListAsync(JoinEndpoint endpoint, bool isLinearizable, TimeSpan timeout, CancellationToken cancellation);

    /// <summary>Reads a key linearizably. Unlike a list of members, that needs a quorum in etcd 3.4 too.</summary>
    Task ReadKeyAsync(JoinEndpoint endpoint, TimeSpan timeout, CancellationToken cancellation);

    Task AddLearnerAsync(JoinEndpoint endpoint, IReadOnlyList<string> peerUrls, CancellationToken cancellation);

    Task PromoteAsync(JoinEndpoint endpoint, ulong id, CancellationToken cancellation);

    Task UpdateAsync(JoinEndpoint endpoint, ulong id, IReadOnlyList<string> peerUrls, CancellationToken cancellation);

    Task RemoveAsync(JoinEndpoint endpoint, ulong id, CancellationToken cancellation);

    /// <summary>
    /// Offers this host to the cluster as a spare. A member that does not support spares refuses with the code UNIMPLEMENTED.
    /// </summary>
    Task<SpareOfferResponse> OfferAsync(JoinEndpoint endpoint, SpareOfferRequest offer, CancellationToken cancellation);

    /// <summary>Returns <see cref="Founder.Describe"/> of a member. Throws if that member was started with data.</summary>
    Task<WaitingMember> DescribeAsync(JoinEndpoint endpoint, CancellationToken cancellation);

    /// <summary>
    /// Runs steps of joining on a network that reuses its connections until they end. The checks for other clusters must not use
    /// it, because they count on a load balancer to lead each call anywhere.
    /// </summary>
    Task KeepConnectionsAsync(Func<IJoinNetwork, Task> steps) => steps(this);
}
