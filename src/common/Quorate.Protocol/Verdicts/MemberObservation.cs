using Quorate.Protocol.Verdicts;

namespace Quorate;

/// <summary>What an observer knows about one member. Values that it could not find out are null.</summary>
/// <param name="Name">Empty until the member has started.</param>
public sealed record MemberObservation(ulong Id, string Name, IReadOnlyList<string> PeerUrls, IReadOnlyList<string> ClientUrls,
    bool IsLearner, MemberCondition Condition)
{
    public bool IsLeader { get; init; }

    /// <summary>Whether it serves no clients because its keys differ from those of a majority. It still votes.</summary>
    public bool HasDiverged { get; init; }

    /// <summary>The time since the observer or another member has last heard from it.</summary>
    public TimeSpan? LastContact { get; init; }

    /// <summary>The index of the last log entry that it has applied.</summary>
    public ulong? AppliedIndex { get; init; }

    /// <summary>The number of committed log entries that it has not applied yet.</summary>
    public ulong? Lag { get; init; }

    /// <summary>The size of its database file in bytes.</summary>
    public long? DatabaseSize { get; init; }

    /// <summary>The largest allowed size of its database in bytes; negative for no limit. etcd tells it from 3.6 on.</summary>
    public long? Quota { get; init; }

    /// <summary>The version of etcd that it is compatible with.</summary>
    public string? Version { get; init; }

    /// <summary>The version of Quorate that it runs; null for Go etcd and for Quorate before 0.3.0.</summary>
    public string? QuorateVersion { get; init; }

    /// <summary>The abbreviated commit of its build. The program etcd reports it from Quorate 0.4.0 on.</summary>
    public string? QuorateCommit { get; init; }

    /// <summary>Whether it is known to take part in the cluster.</summary>
    public bool IsUp => Condition is MemberCondition.Running or MemberCondition.Connected;

    /// <summary>Its name; its id in hexadecimal while it has none.</summary>
    public string Label => Name.Length > 0 ? Name : Id.ToString("x");

    /// <summary>What its own checks have found. Equal findings of several members count as one.</summary>
    internal IReadOnlyList<Concern> Findings { get; init; } = [];

    /// <summary>What it says about itself; empty if that is unknown. It must not be changed.</summary>
    internal ContactListResponse Report { get; private init; } = new();

    internal SecretReport? Secret { get => field ?? Report.Secret; init; }

    /// <summary>The member's zone: from its own report, or else the one that its peers remember for it.</summary>
    internal string Zone { get => Report.Zone.Length > 0 ? Report.Zone : field; init; } = "";

    /// <summary>
    /// Copies this observation into an entry of the contact list, so that a client learns about a member that it cannot reach
    /// itself.
    /// </summary>
    internal void AddTo(Contact contact)
    {
        contact.IsBehind = Condition == MemberCondition.Behind;
        contact.IsIsolated = Condition == MemberCondition.Isolated;
        contact.Report = Report.Clone();
        contact.Report.Contacts.Clear();
    }

    /// <summary>Adds what the member says about itself. Clients and members both use it, so that their verdicts agree.</summary>
    internal MemberObservation With(ContactListResponse? report) => report is null ? this : this with
    {
        // A follower that sees no commits is behind. A leader that cannot commit is not, because it is ahead of the others; that
        // is reported as a stalled cluster instead.
        Condition = IsUp && (report.IsApplyStalled || (report.IsCommitStalled && !IsLeader)) ? MemberCondition.Behind : Condition,
        HasDiverged = report.HasDiverged,
        Quota = report.Quota != 0 ? report.Quota : Quota,
        Report = report,
        Findings = [.. report.Findings.Select(Concern.From)],
    };
}
