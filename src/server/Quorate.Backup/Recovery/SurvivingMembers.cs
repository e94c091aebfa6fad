using Quorate.Protocol.Verdicts;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;

namespace Quorate.Backup.Recovery;

/// <summary>
/// The members of one cluster whose data directories are available after a failure. It determines which directory is the most
/// complete, and whether they still form a quorum.
/// </summary>
internal sealed class SurvivingMembers
{
    /// <param name="reports">At least one.</param>
    /// <exception cref="BackupException">The directories are not those of distinct members of one cluster.</exception>
    public SurvivingMembers(IReadOnlyList<DirectoryReport> reports)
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

        // Sort as Raft compares logs in an election: by last term, then by last index. The first directory then has every
        // acknowledged entry that any of them has. Among equal logs, a voter's comes first, because --join leads to its host.
        Reports = [.. reports.OrderByDescending(report => report.LastTerm).ThenByDescending(report => report.LastIndex)
            .ThenBy(report => report.NeedsNewLog).ThenBy(report => report.LastKnown.IsLearner)
            .ThenByDescending(report => report.DatabaseIndex)];
        CheckForSecondCluster();
        Whole = [.. WithWholeLog.Where(report => report.DatabaseLoss is null).DistinctBy(report => report.MemberId)];
        Candidate = Whole.Count > 0 ? Whole[0] : Best;

        // Take the candidate's memberships first, and add those of other directories from its commit index on. The candidate's
        // own count even if another member knows a later one, because it counts votes by the membership that it knows.
        Memberships = [.. Candidate.Memberships.Views.Concat(Reports.SelectMany(report => report.Memberships.Views))
            .Where(each => each.Index >= Candidate.State.Commit).Select(each => each.View)];
    }

    /// <summary>The reports of all directories, with the most complete one first.</summary>
    public IReadOnlyList<DirectoryReport> Reports { get; }

    public DirectoryReport Best => Reports[0];

    /// <summary>
    /// One directory of each member that can start, most complete first. Its log and its database are intact, it was not wiped
    /// (<c>WasWiped</c>), and it has no fence, which is a record that forbids its start.
    /// </summary>
    public IReadOnlyList<DirectoryReport> Whole { get; }

    /// <summary>
    /// The most complete directory on which a member can start. If there is none, it is the most complete directory of all.
    /// </summary>
    public DirectoryReport Candidate { get; }

    /// <summary>
    /// The memberships that may be in force, because the logs may have changes that are not known to be committed. The first one
    /// is that at the commit index of <c>Candidate</c>.
    /// </summary>
    public IReadOnlyList<ClusterView> Memberships { get; }

    /// <summary>The members of any of the <see cref="Memberships"/>.</summary>
    public IEnumerable<ClusterMember> AllMembers => Memberships.SelectMany(view => view.Sorted);

    /// <summary>Whether the directories do not tell who the members are, because a change may or may not be committed.</summary>
    public bool IsChanging => Memberships.DistinctBy(view => string.Join(' ', view.Sorted.Select(member =>
        $"{member.HexId} {member.IsLearner} {string.Join(',', member.PeerUrls)}"))).Count() > 1;

    /// <summary>Whether these members can elect a leader and commit entries, whichever membership is in force.</summary>
    public bool HasQuorum => Memberships.Select(VotersOf).All(voters => CountPresent(voters) >= QuorumOf(voters));

    /// <summary>
    /// The ids of the voters without an intact log among these directories. They may hold entries that are missing here.
    /// </summary>
    public IEnumerable<ulong> AbsentVoters => Memberships.SelectMany(VotersOf).Distinct().Where(LacksLog);

    private IEnumerable<DirectoryReport> WithWholeLog =>
        Reports.Where(report => report is { Damage: null, IsFenced: false } && !WasWiped(report));

    public static IReadOnlyList<ulong> VotersOf(ClusterView view) => view.ToConfState().Voters;

    public static int QuorumOf(IReadOnlyList<ulong> voters) => Majority.Of(voters.Count);

    /// <summary>
    /// Whether a directory was emptied and bootstrapped again under the id of a member that had already run. Its log then lacks
    /// what that member had acknowledged. The sign is that the log has only the initial entries, of term 1, while another
    /// directory has a later term and knows the member as started.
    /// </summary>
    public bool WasWiped(DirectoryReport report) => report.LastTerm <= 1
        && Reports.Any(other => other.Cluster.StatusOf(report.MemberId) == MemberIdStatus.Started && other.LastTerm > 1);

    public bool IsPresent(ulong id) => Whole.Any(report => report.MemberId == id);

    public int CountPresent(IReadOnlyList<ulong> voters) => voters.Count(IsPresent);

    /// <summary>
    /// Returns the name of a member. If it has no known name, or shares it with another member, it returns the id in hexadecimal.
    /// </summary>
    public string NameOf(ulong id)
    {
        ClusterMember[] named = [.. Reports.Select(report => report.LastKnown).Concat(AllMembers)
            .Where(member => member.IsStarted).DistinctBy(member => member.Id)];
        return named.FirstOrDefault(member => member.Id == id) is { } own && named.Count(each => each.Name == own.Name) == 1
            ? own.Name
            : id.ToString("x");
    }

    private bool LacksLog(ulong id) => WithWholeLog.All(report => report.MemberId != id);

    /// <summary>
    /// Throws if the directories have diverged into separate clusters, for example because one was already recovered alone. The
    /// signs are that two members each see themselves as the only voter, or that two logs differ at a committed index. Recovering
    /// from them together would hide that they hold different histories.
    /// </summary>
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
