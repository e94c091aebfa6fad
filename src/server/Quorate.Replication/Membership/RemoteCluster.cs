namespace Quorate.Replication.Membership;

/// <summary>A cluster as reported by one of its members.</summary>
/// <param name="AppliedIndex">
/// The last index that the reporting member has applied; null from etcd's members, which omit it.
/// </param>
internal sealed record RemoteCluster(ulong ClusterId, IReadOnlyList<ClusterMember> Members, ulong? AppliedIndex = null)
{
    /// <summary>The lineage of the reporting member; null if it has none.</summary>
    internal Lineage? Lineage { get; init; }

    /// <summary>The reporting member's values of the flags that should be the same on all members.</summary>
    internal ClusterWideSettings Settings { get; init; }

    /// <summary>The reporting member's report on its own health and connections; null if it sends none, like Go etcd.</summary>
    internal Protocol.Verdicts.ContactListResponse? Report { get; init; }

    /// <summary>Whether the reporting member says that it holds nothing that a client has written. Go etcd never does.</summary>
    internal bool IsBlank => Report is { IsBlank: true };

    /// <summary>
    /// The reporting member, which is the only one for which it reports no contact. It is null for Go etcd, and for a member that
    /// does not list itself.
    /// </summary>
    internal ClusterMember? Sender =>
        Report is not null && Members.Where(member => !IsFromPeerOf(member.Id)).ToArray() is [var only] ? only : null;

    /// <summary>Whether the reporting member runs Go etcd, which reports only the cluster's id and members.</summary>
    internal bool RunsGo => AppliedIndex is null;

    /// <summary>Whether the reporting member serves no clients, because its keys differ from those of a majority.</summary>
    internal bool HasDiverged { get; init; }

    /// <summary>
    /// How many more bytes the reporting member's disk can take. It is 0 while writes wait for space, and null if the disk is not
    /// low on space or the member does not report it, like Go etcd.
    /// </summary>
    internal long? SpareBytes { get; init; }

    /// <summary>The storage quota of the reporting member in bytes; null if it does not say.</summary>
    internal ulong? Quota { get; init; }

    /// <summary>
    /// What the reporting member knows about the member that asked, also from entries that it has not applied. Null if it does
    /// not say: etcd's members never do.
    /// </summary>
    internal MemberIdStatus? StatusOfAsker { get; init; }

    /// <summary>Whether the reporting member knows that the member which asked has run before.</summary>
    internal bool HasSeenStart(ulong asker) => StatusOfAsker == MemberIdStatus.Started
        || Members.Any(member => member.Id == asker && member.HasPublished);

    /// <summary>
    /// Whether an empty member must not bootstrap a new cluster, because the reporting member has restored or recovered data that
    /// the new cluster would compete with. There is one exception: the new cluster has a different id, and the empty member's
    /// host has already run in the restored cluster, which a member with published client URLs at its peer URLs shows. An
    /// operator is then moving the hosts of that cluster to a new one, one at a time.
    /// </summary>
    internal bool ForbidsBootstrap(ulong clusterId, IReadOnlyList<string> peerUrls) => Lineage is { IsRebuilt: true }
        && (ClusterId == clusterId || !HasSeenHost(peerUrls));

    /// <summary>Whether a member of this cluster has run at one of these peer URLs.</summary>
    internal bool HasSeenHost(IReadOnlyList<string> peerUrls) =>
        Members.Any(member => member.HasPublished && member.IsAtAnyOf(peerUrls));

    /// <summary>Whether the reporting member belongs to a cluster with this id and lineage, as far as one can tell.</summary>
    internal bool IsOf(ulong clusterId, Lineage? lineage) => ClusterId == clusterId && !Lineage.Differ(Lineage, lineage);

    /// <summary>Whether this is the cluster with that id, but lists only members other than the given one.</summary>
    internal bool HasDropped(ulong clusterId, ulong member) =>
        ClusterId == clusterId && Members.Count > 0 && Members.All(each => each.Id != member);

    /// <summary>
    /// Whether the response comes from some other member than the one with this id, as when that other member has taken over its
    /// address. A member reports its contacts with all members except itself, so a contact with this id proves it. Go etcd
    /// reports no contacts, so the result is false for it.
    /// </summary>
    internal bool IsFromPeerOf(ulong id) => Report?.Contacts.Any(contact => contact.MemberId == id) == true;
}
