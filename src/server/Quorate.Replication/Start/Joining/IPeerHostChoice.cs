using Quorate.Replication.Membership;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// The choice between a host's name and its address in the peer URLs of a member whose flags leave that open. A member without
/// data learns only from its cluster whether it has chosen well.
/// </summary>
internal interface IPeerHostChoice
{
    /// <summary>Whether the host has another address than at the last start, which peer URLs with a name do not show.</summary>
    bool HasNewAddress { get; }

    /// <summary>
    /// The URL at which the member can test its own peer port. It has the address if this host resolves its own name to
    /// 127.0.1.1, as Debian does, because the member does not listen there.
    /// </summary>
    string UrlForOwnCall { get; }

    /// <summary>Adopts the name or the address under which the cluster already lists this host, if it does.</summary>
    /// <param name="wasUnreachable">Whether this member has withdrawn a learner that the cluster did not reach.</param>
    /// <exception cref="PeerUrlsChangedException">The choice has changed, and the start must be repeated.</exception>
    Task ReviewAsync(IReadOnlyList<ClusterMember> members, bool wasUnreachable, CancellationToken cancellation);

    /// <summary>Stores the choice. This precedes the creation of the log, so that each restart finds it.</summary>
    void Store();
}
