using Quorate.Backup.Recovery;
using Quorate.Replication.Start.Bootstrap;

namespace Quorate.Etcdutl.Commands;

/// <summary>Says what "recover" has found in the directories: whether there is a quorum, and what may be lost.</summary>
internal static class RecoveryFindings
{
    /// <param name="answering">
    /// A text from <see cref="RunningPeerFinder"/> for each peer URL at which the old cluster may still be running.
    /// </param>
    /// <param name="makesNewCluster">Whether the next step is a new cluster, and not a restart of the members.</param>
    public static IEnumerable<string> Describe(SurvivingMembers survivors, IReadOnlyList<string> answering, bool makesNewCluster)
    {
        foreach (DirectoryReport report in survivors.Reports)
        {
            yield return Describe(report);
            if (report.Damage is { } damage)
            {
                yield return $"    Its log is damaged, so the member cannot start ({damage}). Its database and the entries up to "
                    + $"{report.LastIndex} are intact, and can form a new cluster.";
            }
            else if (report.DatabaseLoss is { } loss)
            {
                yield return $"    Its database is lost ({loss}). Its log begins with the cluster's first write, so a new "
                    + "cluster can rebuild the database from it.";
            }
            else if (report.IsFenced)
            {
                yield return "    It is fenced (member/history says why), so the member cannot start, and counts as lost.";
            }
            else if (survivors.WasWiped(report))
            {
                yield return "    It was recreated after this member had lost its data, so the member cannot start, "
                    + "and counts as lost.";
            }
            else if (report.Cluster.Removed.Contains(report.MemberId))
            {
                yield return "    Its log removes this member from the cluster. If the other members went on, "
                    + "they have later writes.";
            }
        }

        yield return "";
        yield return $"{Count(survivors)}: {Verdict(survivors, answering)}.";
        if (survivors.Reports.Count > 1)
        {
            yield return $"{survivors.NameOf(survivors.Best.MemberId)} has the most complete data.";
        }

        if (makesNewCluster)
        {
            yield return Loss(survivors);
        }
    }

    /// <summary>Returns one line about the member, the log and the database in a directory.</summary>
    public static string Describe(DirectoryReport report)
    {
        string name = report.LastKnown.IsStarted ? report.LastKnown.Name : "without a name";
        string lag = report.DatabaseIndex < report.LastIndex
            ? $" and {report.LastIndex - report.DatabaseIndex} entries behind"
            : "";
        string database = report.DatabaseLoss is null ? $"database at revision {report.Revision}{lag}" : "no usable database";
        return $"{report.Path}: member {name} ({report.MemberId:x}), log up to entry {report.LastIndex} of term "
            + $"{report.LastTerm}, {database}";
    }

    private static string Count(SurvivingMembers survivors)
    {
        string Numbers(IReadOnlyList<ulong> voters)
        {
            int present = survivors.CountPresent(voters);
            return $"{voters.Count} voting members, and needs {SurvivingMembers.QuorumOf(voters)} of them. "
                + $"{present} {(present == 1 ? "is" : "are")} here";
        }

        return "The cluster has " + string.Join(".\nIf a change in the logs was committed, which they do not show, it has ",
            survivors.Memberships.Select(SurvivingMembers.VotersOf).Select(Numbers).Distinct());
    }

    private static string Verdict(SurvivingMembers survivors, IReadOnlyList<string> answering)
    {
        if (answering.Count > 0)
        {
            return $"the cluster may still be running, since {string.Join(", ", answering)}";
        }

        if (survivors.HasQuorum)
        {
            return "there is a quorum";
        }

        return survivors.IsChanging ? "the quorum is lost, since the members cannot count on either" : "the quorum is lost";
    }

    /// <summary>Nothing in a directory shows that it is current, so no set of directories rules out a loss.</summary>
    private static string Loss(SurvivingMembers survivors)
    {
        string absent = string.Join(", ", survivors.AbsentVoters.Select(survivors.NameOf));
        string revision = survivors.Best.DatabaseLoss is null ? $" (revision {survivors.Best.Revision} or a little later)" : "";
        return $"Writes that were acknowledged after entry {survivors.Best.LastIndex}{revision} could be lost. There may be such "
            + $"writes if a directory here is an old copy{(absent.Length > 0 ? $", or in the logs of {absent}" : "")}.";
    }
}
