using Quorate.Protocol.Verdicts;

namespace Quorate;

/// <summary>
/// What an observer, the client or member that computes a verdict, knows about one member. Values that the observer could not
/// find out are null.
/// </summary>
/// <param name="Name">Empty until the member has started.</param>
public sealed record MemberObservation(ulong Id, string Name, IReadOnlyList<string> PeerUrls, IReadOnlyList<string> ClientUrls,
    bool IsLearner, MemberCondition Condition)
{
    /// <summary>Why a client with TLS does not ask a member that has only plain URLs.</summary>
    internal const string NoTlsReason = "it has no client URL with TLS, and all given endpoints use TLS";

    public bool IsLeader { get; init; }

    /// <summary>Whether the member serves no clients because its keys differ from those of a majority. It still votes.</summary>
    public bool HasDiverged { get; init; }

    /// <summary>The time since the observer or another member last heard from this member.</summary>
    public TimeSpan? LastContact { get; init; }

    /// <summary>The index of the last log entry that the member has applied.</summary>
    public ulong? AppliedIndex { get; init; }

    /// <summary>
    /// The number of entries that the member has not applied yet, up to the highest commit index that any member reports.
    /// </summary>
    public ulong? Lag { get; init; }

    /// <summary>The size of the member's database file in bytes.</summary>
    public long? DatabaseSize { get; init; }

    /// <summary>
    /// The largest allowed size of the member's database in bytes; negative for no limit. Go etcd reports it from 3.6 on.
    /// </summary>
    public long? Quota { get; init; }

    /// <summary>The version of etcd that the member is compatible with.</summary>
    public string? Version { get; init; }

    /// <summary>The version of Quorate that the member runs; null for Go etcd.</summary>
    public string? QuorateVersion { get; init; }

    /// <summary>The abbreviated commit of the member's build. An embedded member reports none.</summary>
    public string? QuorateCommit { get; init; }

    /// <summary>
    /// Whether the member is known to take part in the cluster. One that runs but is isolated or behind does not count as up.
    /// </summary>
    public bool IsUp => Condition is MemberCondition.Running or MemberCondition.Connected;

    /// <summary>The member's name; its id in hexadecimal while it has none.</summary>
    public string Label => Name.Length > 0 ? Name : Id.ToString("x");

    /// <summary>
    /// The concerns that the member itself has reported. They may be about other members. A verdict lists equal findings of
    /// several members only once.
    /// </summary>
    internal IReadOnlyList<Concern> Findings { get; init; } = [];

    /// <summary>
    /// The member's report about itself and its peers; empty if there is none. Observations share it, so it must not be changed.
    /// </summary>
    internal ContactListResponse Report { get; private init; } = new();

    /// <summary>Why the observer may use none of the member's client URLs; null if it may.</summary>
    internal string? WhyNotAsked { get; init; }

    /// <summary>The URLs for a suggested --join. A plain one there lets the new member send its password without TLS.</summary>
    internal IEnumerable<string> JoinUrls { get => field ?? DialableUrls.ForAdvice(ClientUrls, PeerUrls); init; }

    /// <summary>What the process at the member's address says about itself, if it waits with --join.</summary>
    internal Protocol.WaitingMember? Waiting { get; init; }

    internal SecretReport? Secret { get => field ?? Report.Secret; init; }

    /// <summary>
    /// Whether the member is a learner with --join-as-learner: by its own report, or else as its peers remember it.
    /// </summary>
    internal bool IsReplica { get => IsLearner && field; init; }

    /// <summary>The member's zone: from its own report, or else the one that its peers remember for it.</summary>
    internal string Zone { get => Report.Zone.Length > 0 ? Report.Zone : field; init; } = "";

    /// <summary>
    /// Copies the member's report, without its own contacts, and whether it is behind or isolated, into the observer's contact
    /// entry for it. From that entry, a client learns about a member that it cannot reach itself.
    /// </summary>
    internal void AddTo(Contact contact)
    {
        contact.IsBehind = Condition == MemberCondition.Behind;
        contact.IsIsolated = Condition == MemberCondition.Isolated;
        contact.Report = Report.Clone();
        contact.Report.Contacts.Clear();
        contact.Report.StaysLearner |= IsReplica;
    }

    /// <summary>
    /// Returns a copy that includes the member's report about itself, if there is one. Clients and members both use this method,
    /// so that their verdicts agree.
    /// </summary>
    internal MemberObservation With(ContactListResponse? report) => report is null ? this : this with
    {
        // A follower that sees no commits is behind. A leader that cannot commit is not, because it is ahead of the others; that
        // is reported as a stalled cluster instead.
        Condition = IsUp && (report.IsApplyStalled || (report.IsCommitStalled && !IsLeader)) ? MemberCondition.Behind : Condition,
        HasDiverged = report.HasDiverged,
        IsReplica = report.StaysLearner,
        Quota = report.Quota != 0 ? report.Quota : Quota,
        Report = report,
        Findings = [.. report.Findings.Select(Concern.From)],
    };
}
