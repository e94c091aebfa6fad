using Quorate.Diagnostics.Text;
using Quorate.Protocol.Verdicts;

namespace Quorate.Replication.Joining;

/// <summary>Whether a host can hold the data of a cluster.</summary>
/// <param name="Obstacle">Why it would stop the writes of all members; empty if it would not.</param>
/// <param name="Doubt">
/// Why its copy may fail; empty if nothing says so. That harms nobody, and a disk that compresses holds more than it reports.
/// </param>
internal sealed record Fitness(string Obstacle = "", string Doubt = "")
{
    /// <summary>Above this share of a limit, an alarm does not end by itself.</summary>
    private const double FullShare = 0.9;

    /// <summary>
    /// A limit is an obstacle only if the data nearly fills it, and it is lower than that of every voter. So a full cluster can
    /// still replace its members. All sizes are in bytes. Voters that do not report theirs prove nothing.
    /// </summary>
    public static Fitness Of(long quota, long freeSpace, long dataLimit, IEnumerable<ContactListResponse?> voters)
    {
        if (voters.OfType<ContactListResponse>().Where(voter => voter is { DatabaseBytes: > 0, IsStarting: false })
            .ToArray() is not [_, ..] reports)
        {
            return new Fitness();
        }

        long database = reports.Min(voter => voter.DatabaseBytes), data = reports.Min(voter => voter.DataBytes);
        if (IsTooLow(quota, database, reports.Min(voter => voter.Quota > 0 ? voter.Quota : long.MaxValue)))
        {
            return new Fitness($"its quota of {ByteSize.Format(quota)} is too low for a database of {ByteSize.Format(database)}; "
                + "raise its --quota-backend-bytes");
        }

        if (IsTooLow(dataLimit, data, reports.Min(voter => voter.DataLimit)))
        {
            return new Fitness($"its memory holds {ByteSize.Format(dataLimit)} of keys, leases and users, which take "
                + $"{ByteSize.Format(data)}; give it more memory");
        }

        return new Fitness(Doubt: freeSpace >= database ? ""
            : $"its disk has {ByteSize.Format(freeSpace)} free for a database of {ByteSize.Format(database)}");
    }

    /// <summary>Limits that follow from the disk or the memory differ a little even between hosts of one type.</summary>
    private static bool IsTooLow(long limit, long used, long lowestOfVoters) =>
        used >= FullShare * limit && limit < 0.99 * lowestOfVoters;
}
