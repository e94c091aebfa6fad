using Quorate.Diagnostics.Text;
using Quorate.Protocol.Verdicts;

namespace Quorate.Replication.Context;

/// <summary>Whether a host can hold the data of a cluster.</summary>
/// <param name="Obstacle">
/// The reason why this host, as a member, would raise the NOSPACE alarm or run out of memory; empty if it would not. It must
/// neither join nor be promoted then.
/// </param>
/// <param name="Doubt">
/// The reason why copying the database to this host may fail; empty if there is none. This does not forbid joining, because a
/// failed copy does not harm the cluster, and a disk that compresses holds more than it reports as free.
/// </param>
internal sealed record HostCapacityCheck(string Obstacle = "", string Doubt = "")
{
    /// <summary>
    /// The data counts as nearly filling a host's quota or memory limit once it takes this share of it. Above this share of the
    /// quota, a NOSPACE alarm does not end by itself.
    /// </summary>
    private const double FullShare = 0.9;

    /// <summary>
    /// Compares this host's quota, memory limit and free disk space with the data that the voters report. A limit is an obstacle
    /// only if the data nearly fills it and it is also lower than the cluster's, which is the lowest quota of the voters, and
    /// the memory that a majority has. So a cluster that is full can still replace a member by an equal one.
    /// Voters that report no sizes are ignored. All sizes are in bytes.
    /// </summary>
    public static HostCapacityCheck Of(long quota, long freeSpace, long dataLimit, IEnumerable<ContactListResponse?> voters)
    {
        if (voters.OfType<ContactListResponse>().Where(voter => voter is { DatabaseBytes: > 0, IsStarting: false })
            .ToArray() is not [_, ..] reports)
        {
            return new HostCapacityCheck();
        }

        long database = reports.Min(voter => voter.DatabaseBytes);
        long data = reports.Min(voter => voter.DataBytes - voter.PackableBytes);
        if (IsTooLow(quota, database, reports.Min(voter => voter.Quota > 0 ? voter.Quota : long.MaxValue)))
        {
            return new HostCapacityCheck(
                $"its quota of {ByteSize.Format(quota)} is too low for a database of {ByteSize.Format(database)}; "
                + "raise its --quota-backend-bytes");
        }

        if (IsTooLow(dataLimit, data, reports.Select(voter => voter.DataLimit).Order().ElementAt((reports.Length - 1) / 2)))
        {
            return new HostCapacityCheck($"its memory holds {ByteSize.Format(dataLimit)} of keys, leases and users, which take "
                + $"{ByteSize.Format(data)}, and a tenth must stay free; give it more memory");
        }

        return new HostCapacityCheck(Doubt: freeSpace >= database ? ""
            : $"its disk has {ByteSize.Format(freeSpace)} free for a database of {ByteSize.Format(database)}");
    }

    /// <summary>
    /// Whether a limit is more than one percent lower than another. Limits that are derived from the disk or the memory differ a
    /// little even between hosts of the same type.
    /// </summary>
    public static bool IsLower(long limit, long other) => limit < 0.99 * other;

    /// <summary>Whether the data nearly fills a limit that is lower than the cluster's.</summary>
    private static bool IsTooLow(long limit, long used, long ofCluster) => used >= FullShare * limit && IsLower(limit, ofCluster);
}
