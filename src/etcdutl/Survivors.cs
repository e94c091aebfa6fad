using Quorate.CommandLine;
using Quorate.Server.Membership;
using Quorate.Server.Replication;
using Quorate.Storage;

namespace Quorate.Etcdutl;

/// <summary>The members of one cluster whose directories are at hand, and what they can do together.</summary>
internal sealed class Survivors
{
    /// <param name="reports">At least one.</param>
    /// <exception cref="CommandException">The directories are not those of distinct members of one cluster.</exception>
    public Survivors(IReadOnlyList<DirectoryReport> reports)
    {
        if (reports.Select(report => report.ClusterId).Distinct().Count() > 1)
        {
            throw new CommandException(ExitCodes.Error, "the directories are of different clusters:\n"
                + string.Join('\n', reports.Select(report => $"  {report.Path}: cluster {report.ClusterId:x}")));
        }

        // By the rule of elections, that one has every acknowledged entry which any of them has.
        Reports = [.. reports.OrderByDescending(report => report.LastTerm).ThenByDescending(report => report.LastIndex)
            .ThenByDescending(report => report.DatabaseIndex)];
        CheckForSecondCluster();
        Present = [.. Best.Cluster.Sorted.Where(member => !member.IsLearner
            && Reports.Any(report => report.MemberId == member.Id))];
        Missing = [.. Best.Cluster.Sorted.Where(member => Reports.All(report => report.MemberId != member.Id))];
    }

    /// <summary>The most complete one first.</summary>
    public IReadOnlyList<DirectoryReport> Reports { get; }

    public DirectoryReport Best => Reports[0];

    /// <summary>Voting members whose directories are here.</summary>
    public IReadOnlyList<ClusterMember> Present { get; }

    public IReadOnlyList<ClusterMember> Missing { get; }

    public int Quorum => (Best.Voters.Count / 2) + 1;

    public bool HasQuorum => Present.Count >= Quorum;

    /// <summary>
    /// Whether the missing members could have agreed on entries without these. Each entry that was acknowledged is on a quorum,
    /// so it is here too if fewer than that are missing.
    /// </summary>
    public bool MayHaveLost => Best.Voters.Count - Present.Count >= Quorum;

    /// <exception cref="CommandException">It cannot be read; the message says why.</exception>
    public static DirectoryReport Read(string path, string wal, TimeSpan patience)
    {
        if (!Directory.Exists($"{path}/member"))
        {
            throw new CommandException(ExitCodes.Error, $"{path} is no data directory of a member: there is no {path}/member");
        }

        if (wal.Length == 0 && !Directory.Exists($"{path}/member/wal"))
        {
            throw new CommandException(ExitCodes.Error, $"there is no {path}/member/wal: if the member has its log elsewhere, "
                + "use --wal-dir, with one WAL directory for each data directory, in the same order");
        }

        try
        {
            return DirectoryReport.Read(new PrivateFiles(patience), path, wal.Length > 0 ? wal : null);
        }
        catch (Exception error) when (error is StorageException or IOException or FormatException or UnauthorizedAccessException)
        {
            throw new CommandException(ExitCodes.Error, $"{path} cannot be read, so no member starts there: {error.Message}");
        }
    }

    public static string Describe(DirectoryReport report) =>
        $"{report.Path}: member {NameOf(report)} ({report.MemberId:x}), log up to entry {report.LastIndex} of term {report.LastTerm}, "
            + $"database at revision {report.Revision}{(report.DatabaseIndex < report.LastIndex ? $" and {report.LastIndex - report.DatabaseIndex} entries behind" : "")}";

    public static string NameOf(DirectoryReport report) => report.Member.IsStarted ? report.Member.Name : "without a name";

    /// <summary>One that was already made a cluster by itself must not get a twin.</summary>
    private void CheckForSecondCluster()
    {
        DirectoryReport[] alone = [.. Reports.Where(report => report.Voters.Count == 1 && report.Voters[0] == report.MemberId)
            .DistinctBy(report => report.MemberId)];
        DirectoryReport? other = Reports.FirstOrDefault(report => Reports.Any(report.Contradicts));
        if (alone.Length > 1 || other is not null)
        {
            DirectoryReport[] parts = alone.Length > 1 ? alone : [other!, Reports.First(other!.Contradicts)];
            throw new CommandException(ExitCodes.Error,
                $"{string.Join(" and ", parts.Select(report => report.Path))} would each become a cluster of their own: "
                + "they have agreed on different things since they were one. Decide for one of them, and name it alone");
        }
    }
}
