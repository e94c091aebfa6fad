using Quorate.Replication.Membership;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Loop;

/// <summary>
/// Asks the other members whether this one was removed. A removed member keeps running for a while: until the remaining members
/// know that the removal is committed, they count it as a voter; and if another one crashes, they may need its vote to elect a
/// leader. So it answers them until a majority knows.
/// </summary>
internal sealed class Removal(Member member, IPeerTransport transport, TimeProvider time, MemberLog log)
{
    private static readonly TimeSpan s_askTimeout = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_logInterval = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Members that are down for longer, for example for a repair, may never return, and the operator may be waiting for this
    /// member to end. Ending loses nothing: if it is started again from its data directory, it waits and votes again.
    /// </summary>
    private static readonly TimeSpan s_limit = TimeSpan.FromHours(1);

    private int _isChecking;

    /// <summary>Whether a forced recovery has removed this member. Nobody needs its vote then.</summary>
    private volatile bool _isReplaced;

    /// <summary>Whether the removal is only the word of a forced recovery, which the operator may have given up.</summary>
    public bool IsReplaced => _isReplaced;

    /// <summary>
    /// Checks a report that this member was removed. Any web server at a wrong peer URL can cause one, many times a second.
    /// Returns false if no member confirms it, or if an earlier report is still being checked.
    /// </summary>
    public async Task<bool> CheckReportAsync(CancellationToken cancellation)
    {
        if (Interlocked.Exchange(ref _isChecking, 1) != 0)
        {
            return false;
        }

        try
        {
            if (IsPlanted(Bug.StrangerRemovesMember) || await IsConfirmedAsync(cancellation).ConfigureAwait(false))
            {
                return true;
            }

            await time.PauseAsync(s_retryInterval, cancellation).ConfigureAwait(false);
            return false;
        }
        catch (OperationCanceledException)
        {
            // The member is stopping.
            return false;
        }
        finally
        {
            Volatile.Write(ref _isChecking, 0);
        }
    }

    /// <summary>Whether a member of this cluster, or of a forced recovery of it, knows of the removal.</summary>
    public async Task<bool> IsConfirmedAsync(CancellationToken cancellation)
    {
        ClusterMember[] others = [.. member.Cluster.Sorted.Where(each => each.Id != member.Id)];
        RemoteCluster?[] answers = await Task.WhenAll(others.Select(other =>
            transport.GetClusterAsync(other.PeerUrls, s_askTimeout, cancellation))).ConfigureAwait(false);
        _isReplaced |= answers.Any(HasReplaced);

        // etcd's members do not say whether they have removed a member or never heard of it.
        return _isReplaced || answers.Any(answer => Omits(answer) && answer!.StandingOfAsker is null or Standing.Removed);
    }

    /// <summary>
    /// Completes when a majority of the remaining voters knows of the removal. Returns false if that takes too long.
    /// </summary>
    public async Task<bool> WaitUntilKnownAsync(CancellationToken cancellation)
    {
        long start = time.GetTimestamp(), lastLogged = 0;
        IReadOnlyList<ClusterMember> remaining = member.Cluster.Sorted;
        while (!_isReplaced)
        {
            ClusterMember[] voters = [.. remaining.Where(each => each.Id != member.Id && !each.IsLearner)];
            RemoteCluster?[] answers =
                await Task.WhenAll(voters.Select(voter => transport.GetClusterAsync(voter.PeerUrls, s_askTimeout, cancellation)))
                .ConfigureAwait(false);
            bool[] know = [.. answers.Select(Omits)];
            RemoteCluster? newest = answers.Where((_, index) => know[index]).MaxBy(answer => answer!.AppliedIndex ?? 0);
            ulong[] missing = newest is null ? []
                : [.. newest.Members.Select(each => each.Id).Except(remaining.Select(each => each.Id))];
            if (missing.Length == 0 && (know.Count(knows => knows) > voters.Length / 2 || voters.Length == 0))
            {
                return true;
            }

            // The members may have changed in other ways that this member has not received.
            remaining = newest?.Members ?? remaining;

            if (time.GetElapsedTime(start) >= s_limit)
            {
                return false;
            }

            if (lastLogged == 0 || time.GetElapsedTime(lastLogged) >= s_logInterval)
            {
                lastLogged = time.GetTimestamp();
                IEnumerable<string> missed = voters.Where((_, index) => !know[index])
                    .Select(voter => $"{voter.HexId} ({string.Join(',', voter.PeerUrls)})");
                log.Warn("this member was removed, and continues until a majority of the remaining members knows that: "
                    + "they may need its vote", log.Local, log.Cluster, ("waits-for", string.Join(' ', missed)),
                    ("remedy", "start these members; keep the data directory of this one until it has ended by itself"));
            }

            await time.PauseAsync(s_retryInterval, cancellation).ConfigureAwait(false);
        }

        return true;
    }

    private bool Omits(RemoteCluster? answer) => answer is not null && answer.IsOf(member.ClusterId, member.History)
        && answer.Members.All(each => each.Id != member.Id);

    /// <summary>
    /// Whether a peer was recovered without this member. A recovery with a member that this cluster has removed was given up: this
    /// cluster has had a quorum since, and may have given the address to a new member.
    /// </summary>
    private bool HasReplaced(RemoteCluster? answer) =>
        answer is { StandingOfAsker: Standing.Removed, History: { } history } && answer.ClusterId == member.ClusterId
        && history != member.History && history.Replaces(member.History)
        && !answer.Members.Any(each => member.Cluster.Removed.Contains(each.Id));
}
