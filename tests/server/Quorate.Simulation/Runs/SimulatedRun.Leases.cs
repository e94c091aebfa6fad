using Quorate.Protocol;
using Quorate.Simulation.Clients;
using Quorate.Simulation.Cluster;

namespace Quorate.Simulation.Runs;

/// <summary>
/// Last faults that aim at the three promises of leases: a lease lasts as long as a renewal confirmed, survives while it is
/// steadily renewed, and ends on time under one leader once it is abandoned.
/// </summary>
internal sealed partial class SimulatedRun
{
    private const long LastLease = 700_000_000;

    private void StrainLeases(Machine[] members, Machine leader)
    {
        Machine[] voters = [.. members.Where(machine => !machine.Member!.IsLearner)];
        switch (_random.Next(4))
        {
            case 0 or 3 when _cluster.Settings.PreVote
                && voters.FirstOrDefault(voter => Machine.LeadsLikeGo(voter.Number)) is { } go:
                CutOffGoLeader(go, [.. members.Where(machine => machine != go)]);
                break;
            case > 0 when _cluster.Settings.CheckpointsLeases:
                RenewDuringCheckpoint(leader, [.. voters.Where(voter => voter != leader)]);
                break;
            case > 0 when _cluster.Settings.StrictReconfiguration && voters.Length % 2 == 1:
                RetryRefusedChange(leader, [.. voters.Where(voter => voter != leader)]);
                break;
            default:
                StallAppliers(members, leader);
                break;
        }

        EndFaults();
        CheckConvergence();
    }

    /// <summary>
    /// A firewall resets the leader's connections. As in Go etcd, it confirms renewals without a quorum until it steps down.
    /// </summary>
    private void CutOffGoLeader(Machine go, Machine[] others)
    {
        Lead(go);

        // It keeps leading for longest if it is cut off soon after a quorum check, or after its election.
        _cluster.Run(_random.NextDouble() * ElectionTimeout / 4);
        TimeSpan ttl = GrantLastLease(go, 3), renewed = Now;
        _cluster.Trace.Mark(go.Number, "a Go leader is cut off", "!");
        foreach (Machine other in others)
        {
            _cluster.Network.CutBothWays(go.Number, other.Number);
            _cluster.Network.ReportStopped(go.Number, other.Number);
        }

        Truth.Expect(_cluster.RunUntil(() =>
        {
            bool confirms = go.Member!.Leases.IsPrimary && go.Member.Leases.Renew(LastLease, out _) is not null;
            renewed = confirms ? Now : renewed;
            return !confirms;
        }, 5 * ElectionTimeout), "a leader that is cut off keeps leading");
        ExpectToLast(others, renewed, ttl);
    }

    private void RenewDuringCheckpoint(Machine leader, Machine[] followers)
    {
        TimeSpan ttl = GrantLastLease(leader, LeaseClient.MaxTtl);
        _cluster.Trace.Mark(leader.Number, "checkpoints wait for their commit", "!");
        Array.ForEach(followers, follower => follower.Hold("log-writer", 0.85 * ttl));
        _cluster.Run(0.8 * ttl);
        TimeSpan renewed = Now;
        Task<long> renewal = leader.Member!.RenewLeaseAsync(LastLease, CancellationToken.None);
        _cluster.Run(0.1 * ttl);
        Truth.Expect(Await(renewal) && renewal.Result > 0, "a lease with a checkpoint is not renewed");
        Lead(followers[0]);
        ExpectToLast(followers, renewed, ttl);
    }

    /// <summary>The leader reaches a bare majority and refuses a new voter, which the follower that is asked allows.</summary>
    private void RetryRefusedChange(Machine leader, Machine[] followers)
    {
        _cluster.Trace.Mark(leader.Number, "a controller retries a refused change", "!");
        Machine asked = followers.MinBy(follower => Machine.LeadsLikeGo(follower.Number))!;
        foreach (Machine follower in followers.Where(follower => follower != asked).Take(followers.Length / 2))
        {
            _cluster.Network.CutBothWays(leader.Number, follower.Number);
        }

        // A member allows changes only after five seconds of contact with its peers.
        _cluster.Run(OnSlowestClock(TimeSpan.FromSeconds(5)));
        TimeSpan ttl = GrantLastLease(leader, 3);
        Task? change = null;
        ExpectExpiry(() =>
        {
            change = change is { IsCompleted: false } ? change
                : asked.Member!.AddMemberAsync([Machine.UrlOf(999)], isLearner: false, CancellationToken.None);
            return !leader.Member!.Leases.Exists(LastLease);
        }, ttl);
        Truth.Expect(!Await(change!), "a voter is added although the leader reaches only a bare majority");
    }

    /// <summary>The lease of the <see cref="SteadyLeaseClient"/> must survive this.</summary>
    private void StallAppliers(Machine[] members, Machine leader)
    {
        _cluster.Trace.Mark(-1, "no member applies entries", "!");
        TimeSpan stall = TimeSpan.FromSeconds(SteadyLeaseClient.Ttl + 1);
        Array.ForEach(members, machine => machine.Hold("applier", stall));
        BeginWrite(leader);
        _cluster.Run(stall + TimeSpan.FromSeconds(1));
    }

    private TimeSpan GrantLastLease(Machine machine, long ttl)
    {
        Task<LeaseGrantResponse> grant = new Caller(_cluster, _random).Propose<LeaseGrantResponse>(machine.Member!,
            new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = LastLease, TTL = ttl } });
        Truth.Expect(Await(grant), "a healthy cluster grants no lease");
        return TimeSpan.FromSeconds(grant.Result.TTL);
    }

    private bool Await(Task call) => _cluster.RunUntil(() => call.IsCompleted, s_step) && call.IsCompletedSuccessfully;

    private void ExpectToLast(Machine[] members, TimeSpan renewed, TimeSpan ttl)
    {
        // The old leader's clock may be slow, and the new one's fast.
        _cluster.Run(renewed + ttl - (_cluster.Settings.ClockDrift * (ttl + (5 * ElectionTimeout))) - Now);
        Truth.Expect(members.Any(machine => machine.Member!.Leases.Exists(LastLease)),
            "a lease ends before the time that a renewal confirmed");
    }

    /// <summary>Allows a second for the revocation. A change of leader restarts the leases, and so the wait.</summary>
    private void ExpectExpiry(Func<bool> hasEnded, TimeSpan remaining)
    {
        for (long elections = _cluster.Invariants.Elections, most = elections + MaxFailedElections;
            !_cluster.RunUntil(hasEnded, OnSlowestClock(remaining + TimeSpan.FromSeconds(1)));
            elections = _cluster.Invariants.Elections)
        {
            Truth.Expect(_cluster.Invariants.Elections > elections && elections < most, "a lease outlives its time to live");
        }
    }
}
