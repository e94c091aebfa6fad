using Quorate.Diagnostics.Text;
using Quorate.Mvcc;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Context;
using Quorate.Replication.Peers;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Upkeep.Alarms;

/// <summary>
/// Declines an upgrade that would stop all writes. 0.6.0 held more data on a host without a limit and in an embedded member. Its
/// voters refuse writes once their data reaches the lowest limit that any voter has reported, even after that voter has stopped.
/// So this check must come before the member tells its limit to anybody.
/// </summary>
internal static class UpgradeMemoryCheck
{
    /// <summary>
    /// How long a voter may be away before the quorum is taken to need this member. A restart normally takes less.
    /// </summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Throws a <see cref="BootstrapException"/> if a voter on 0.6.0 has too much data for this member, and a quorum has room
    /// without it. A member that is needed for such a quorum starts in the end, so the voters cannot all decline.
    /// </summary>
    public static async Task RunAsync(MemberContext local, Keyspace keyspace, CancellationToken cancellation)
    {
        // Other starts need not wait for the peers. The margin is wide, because their indexes may be packed less.
        if (!keyspace.Packer.IsTight || local.IsLearner)
        {
            return;
        }

        (ClusterMember[] voters, TimeProvider time) = (local.Cluster.Voters, local.Options.Time);
        long limit = local.Options.Heap.DataLimit;
        for (long start = time.GetTimestamp(); time.GetElapsedTime(start) < s_patience;)
        {
            PeerAnswer[] answers = await local.AskOthersAsync(voters, cancellation).ConfigureAwait(false);
            ContactListResponse?[] withRoom = [.. answers.Where(answer => answer.IsSound).Select(answer => answer.Cluster!.Report)
                .Where(report => report is not { DataLimit: > 0 } || report.DataBytes < report.DataLimit)];

            ContactListResponse? old =
                Array.Find(withRoom, each => each is { HasPackableBytes: false } && each.DataBytes >= limit);
            if (old is null)
            {
                return;
            }

            if (withRoom.Length >= Majority.Of(voters.Length) && VoterMemory.IsOld(old))
            {
                throw Refusal(old.DataBytes, limit);
            }

            await time.PauseAsync(local.Options.ElectionTimeout, cancellation).ConfigureAwait(false);
        }
    }

    private static BootstrapException Refusal(long data, long limit) => new("this member has too little memory for the data: "
        + $"keys, leases and users take {ByteSize.Format(data)}, and its limit is {ByteSize.Format(limit)}")
    {
        ForbidsRestart = true,
        Advice = "The voters on 0.6.0 would refuse all writes if it started. The cluster continues, and the data directory is "
            + "intact. Stop its service, and upgrade no other member. Give it more memory, shrink the data, or go back to 0.6.0",
    };
}
