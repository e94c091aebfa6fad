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
    /// <summary>A query takes one each for TCP, TLS and HTTP. The heartbeat interval is set to at least a round trip.</summary>
    private const int RoundTrips = 3;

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
            PeerAnswer[] answers = await AskIfAnyIsOldAsync(local, voters, cancellation).ConfigureAwait(false);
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

    /// <summary>
    /// Returns the responses of all other voters if one of them may run 0.6.0, and none otherwise. Writes may be waiting for this
    /// member, so after the first response the others get only the time of a new connection to show that release.
    /// </summary>
    private static async Task<PeerAnswer[]> AskIfAnyIsOldAsync(MemberContext local, ClusterMember[] voters,
        CancellationToken cancellation)
    {
        static bool MayBeOld(Task<PeerAnswer> asking) =>
            asking is { IsCompletedSuccessfully: true, Result.Cluster.Report.HasPackableBytes: false };

        Task<PeerAnswer>[] asked =
            [.. voters.Where(voter => voter.Id != local.Id).Select(voter => local.AskAsync(voter, cancellation))];
        List<Task<PeerAnswer>> open = [.. asked];
        for (bool hasResponse = false; !hasResponse && open.Count > 0;)
        {
            hasResponse = (await open.TakeFirstAsync().ConfigureAwait(false)).IsSound;
        }

        Task<PeerAnswer[]> all = Task.WhenAll(asked);
        await Task.WhenAny(all, local.Options.Time.PauseAsync(RoundTrips * local.Options.HeartbeatInterval, cancellation))
            .ConfigureAwait(false);
        cancellation.ThrowIfCancellationRequested();
        return asked.Any(MayBeOld) ? await all.ConfigureAwait(false) : [];
    }

    private static BootstrapException Refusal(long data, long limit) => new("this member has too little memory for the data: "
        + $"keys, leases and users take {ByteSize.Format(data)}, and its limit is {ByteSize.Format(limit)}")
    {
        ForbidsRestart = true,
        Advice = "The voters on 0.6.0 would refuse all writes if it started. The cluster continues, and the data directory is "
            + "intact. Stop its service, and upgrade no other member. Give it more memory, shrink the data, or go back to 0.6.0",
    };
}
