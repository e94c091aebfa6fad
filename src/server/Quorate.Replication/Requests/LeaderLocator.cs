using Quorate.Protocol;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Requests;

/// <summary>Finds the member to which a request must be forwarded.</summary>
internal sealed class LeaderLocator(MemberContext local)
{
    private static readonly TimeSpan s_retryInterval = TimeSpan.FromMilliseconds(50);

    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;

    /// <summary>
    /// Waits until there is a leader, and returns it; null if it is this member. Throws if the request times out or the member
    /// ends first.
    /// </summary>
    /// <param name="started">The timestamp at which the request began; its time limit counts from there.</param>
    public async Task<ClusterMember?> WaitForLeaderAsync(long started, CancellationToken cancellation)
    {
        while (true)
        {
            CancellationToken nextLeader = local.NextLeader;
            if (local.IsLeader)
            {
                return null;
            }

            if (local.LeaderId is var leader and not 0 && local.Cluster.Members.TryGetValue(leader, out ClusterMember? member))
            {
                return member;
            }

            if (local.Ending.IsCancellationRequested)
            {
                throw EtcdErrors.ServerStopped;
            }

            if (_time.GetElapsedTime(started) >= _options.RequestTimeout)
            {
                throw EtcdErrors.NoLeader;
            }

            await PauseAsync(nextLeader, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>Waits before another attempt, but only until a new leader is known.</summary>
    /// <param name="nextLeader">The value of <see cref="MemberContext.NextLeader"/> before the last attempt.</param>
    public async Task PauseAsync(CancellationToken nextLeader, CancellationToken cancellation)
    {
        await _time.PauseAsync(s_retryInterval, nextLeader).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.ThrowIfCancellationRequested();
    }
}
