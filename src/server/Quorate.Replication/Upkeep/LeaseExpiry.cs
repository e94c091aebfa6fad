using Quorate.Protocol;
using Quorate.Replication.Applying;
using Quorate.Replication.Requests;
using Quorate.Server.Replication;

namespace Quorate.Replication.Upkeep;

/// <summary>On the leader, revokes expired leases.</summary>
internal sealed class LeaseExpiry(MemberContext local, ReplicatedState stores, Proposer proposer, ReadBarrier reads)
{
    private const int ExpiriesAtOnce = 500;

    private static readonly TimeSpan s_expireAgain = TimeSpan.FromSeconds(3);

    private readonly MemberOptions _options = local.Options;
    private readonly TimeProvider _time = local.Options.Time;
    private Task _revoking = Task.CompletedTask;

    public void RevokeExpired()
    {
        if (_revoking.IsCompleted)
        {
            _revoking = RevokeAllAsync(local.State.Term);
        }
    }

    /// <summary>
    /// Revokes expired leases in batches, until none is left. They take turns with the writes of clients, so no other limit on
    /// their rate is needed.
    /// </summary>
    private async Task RevokeAllAsync(ulong term)
    {
        IReadOnlyList<long> expired;
        do
        {
            expired = stores.Leases.DequeueExpired(ExpiriesAtOnce, s_expireAgain);
        }
        while (expired.Count > 0 && await RevokeAsync(expired, term).ConfigureAwait(false) && expired.Count == ExpiriesAtOnce
            && local.State.Term == term);
    }

    /// <summary>
    /// Revokes expired leases. After a pause of the process, this member may no longer be the leader, and the new leader may have
    /// renewed the leases. So it first confirms its leadership, and proposes only in the term in which it found the leases
    /// expired (spec 08 §21, B-36). Returns false if its leadership is not confirmed.
    /// </summary>
    private async Task<bool> RevokeAsync(IReadOnlyList<long> leases, ulong term)
    {
        try
        {
            await (IsPlanted(Bug.DeposedLeaderEndsLeases)
                ? new ValueTask(_time.PauseAsync(_options.HeartbeatInterval, local.Ending))
                : reads.WaitAsync(local.Ending)).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            return false;
        }

        _options.Metrics.ExpiredLeases.Add(leases.Count);
        await Task.WhenAll(leases.Select(lease => proposer.TryProposeAsync(
            new InternalRaftRequest { LeaseRevoke = new LeaseRevokeRequest { ID = lease }, Header = stores.Auth.HeaderOfRoot() },
            IsPlanted(Bug.DeposedLeaderEndsLeases) ? 0 : term))).ConfigureAwait(false);
        return true;
    }
}
