using Quorate.Protocol.Verdicts;
using Quorate.Replication.Membership;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Backup.Recovery;

/// <summary>The members of one cluster whose directories are at hand, and what they can do together.</summary>
internal sealed class Survivors
{
    /// <param name="reports">At least one.</param>
    /// <exception cref="BackupException">The directories are not those of distinct members of one cluster.</exception>
    public Survivors(IReadOnlyList<DirectoryReport> reports)
    {
        if (reports.Select(report => report.ClusterId).Distinct().Count() > 1)
        {
            throw new BackupException("the directories belong to different clusters:\n"
                + string.Join('\n', reports.Select(report => $"  {report.Path}: cluster {report.ClusterId:x}")));
        }

        if (reports.Any(one => reports.Any(other => Lineage.Differ(one.Lineage, other.Lineage))))
        {
            throw new BackupException("the directories come from different bootstraps, restores or recoveries, "
                + "and would each become a cluster of their own. Choose one cluster lineage, and name only its directories:\n"
                + string.Join('\n', reports.Select(report =>
                    $"  {report.Path}: history {report.Lineage?.ToString() ?? "unknown"}")));
        }

        // By the rule of elections, the first one has every acknowledged entry which any of them has.
        Reports = [.. reports.OrderByDescending(report => report.LastTerm).ThenByDescending(report => report.LastIndex)
            .ThenBy(report => report.NeedsNewLog).ThenByDescending(report => report.DatabaseIndex)];
        CheckForSecondCluster();
        Whole = [.. WithWholeLog.Where(report => report.DatabaseLoss is null).DistinctBy(report => report.MemberId)];
        Candidate = Whole.Count > 0 ? Whole[0] : Best;

        // The candidate needs votes by the membership that it knows, even if another member knows of a later one.
        Memberships = [.. Candidate.Memberships.Views.Concat(Reports.SelectMany(report => report.Memberships.Views))
            .Where(each => each.Index >= Candidate.State.Commit).Select(each => each.View)];
    }

    /// <summary>The most complete one first.</summary>
    public IReadOnlyList<DirectoryReport> Reports { get; }

    public DirectoryReport Best => Reports[0];

    /// <summary>One directory of each member that can start, because its log and its database are whole.</summary>
    public IReadOnlyList<DirectoryReport> Whole { get; }

    /// <summary>The most complete directory on which a member can start, if there is one.</summary>
    public DirectoryReport Candidate { get; }

    /// <summary>The memberships that may be in force. The first one is known to be committed.</summary>
    public IReadOnlyList<ClusterView> Memberships { get; }

    /// <summary>The members of any of the <see cref="Memberships"/>.</summary>
    public IEnumerable<ClusterMember> AllMembers => Memberships.SelectMany(view => view.Sorted);

    /// <summary>Whether the directories do not tell who the members are, because a change may or may not be committed.</summary>
    public bool IsChanging => Memberships.DistinctBy(view => string.Join(' ', view.Sorted.Select(member =>
        $"{member.HexId} {member.IsLearner} {string.Join(',', member.PeerUrls)}"))).Count() > 1;

    /// <summary>Whether these members can elect a leader and commit entries, whichever membership is in force.</summary>
    public bool HasQuorum => Memberships.Select(VotersOf).All(voters => CountPresent(voters) >= QuorumOf(voters));

    /// <summary>
    /// Whether other members could have agreed on entries without these. Each entry that was acknowledged is on a quorum, so it
    /// is here too if fewer than that are missing, under every membership that may have been in force.
    /// </summary>
    public bool MayHaveLost =>
        Electorates.Any(voters => voters.Count == 0 || voters.Count(LacksLog) >= QuorumOf(voters));

    /// <summary>The voters that may have entries which are not here.</summary>
    public IEnumerable<ulong> AbsentVoters => Electorates.SelectMany(voters => voters).Distinct().Where(LacksLog);

    private IEnumerable<DirectoryReport> WithWholeLog =>
        Reports.Where(report => report is { Damage: null, IsFenced: false } && !WasWiped(report));

    private IEnumerable<IReadOnlyList<ulong>> Electorates =>
        Memberships.Select(VotersOf).Append(Candidate.Memberships.FormerVoters).OfType<IReadOnlyList<ulong>>();

    public static IReadOnlyList<ulong> VotersOf(ClusterView view) => view.ToConfState().Voters;

    public static int QuorumOf(IReadOnlyList<ulong> voters) => Majority.Of(voters.Count);

    /// <summary>Whether a directory was made anew under the id of a member that has run.</summary>
    public bool WasWiped(DirectoryReport report) => report.LastTerm <= 1
        && Reports.Any(other => other.Cluster.StandingOf(report.MemberId) == Standing.Started && other.LastTerm > 1);

    public bool IsPresent(ulong id) => Whole.Any(report => report.MemberId == id);

    public int CountPresent(IReadOnlyList<ulong> voters) => voters.Count(IsPresent);

    /// <summary>The name of a member, or its id if it has no name of its own.</summary>
    public string NameOf(ulong id)
    {
        ClusterMember[] named = [.. Reports.Select(report => report.LastKnown).Concat(AllMembers)
            .Where(member => member.IsStarted).DistinctBy(member => member.Id)];
        return named.FirstOrDefault(member => member.Id == id) is { } own && named.Count(each => each.Name == own.Name) == 1
            ? own.Name
            : id.ToString("x");
    }

    private bool LacksLog(ulong id) => WithWholeLog.All(report => report.MemberId != id);

    /// <summary>One that was already made a cluster by itself must not get a twin.</summary>
    private void CheckForSecondCluster()
    {
        DirectoryReport[] alone = [.. Reports
            .Where(report => VotersOf(report.Memberships.Views[0].View) is [ulong only] && only == report.MemberId)
            .DistinctBy(report => report.MemberId)];
        DirectoryReport? other = Reports.FirstOrDefault(report => Reports.Any(report.Contradicts));
        if (alone.Length > 1 || other is not null)
        {
            DirectoryReport[] parts = alone.Length > 1 ? alone : [other!, Reports.First(other!.Contradicts)];
            throw new BackupException(
                $"{string.Join(" and ", parts.Select(report => report.Path))} would each become a cluster of their own: "
                + "they have agreed on different things since they were one. Choose one of them, and name it alone");
        }
    }
}
