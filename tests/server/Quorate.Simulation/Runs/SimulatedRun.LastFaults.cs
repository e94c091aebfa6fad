using Quorate.Replication.Membership;
using Quorate.Replication.Running;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;

namespace Quorate.Simulation.Runs;

/// <summary>
/// Injects one last fault into the converged cluster. If the fault is a failure of the leader, the other members must continue
/// without it. If it is a harmless operation, such as restarting a follower, the leader must not change.
/// </summary>
internal sealed partial class SimulatedRun
{
    private void InjectLastFault()
    {
        Machine[] members = Members();
        Machine leader = Leader();
        int voters = leader.Member!.Cluster.Sorted.Count(member => !member.IsLearner);
        if (voters >= 3 && _random.Next(3) == 0 && members.FirstOrDefault(machine =>
            machine.Member is { IsLeader: false, IsLearner: false, Options.PreVote: false }) is { } disruptive)
        {
            // Only a member without pre-vote can unseat a healthy leader.
            RestartFollower(disruptive);
        }
        else if (voters >= 4 && _random.Next(5) == 0)
        {
            ReadInMinority(members, leader);
        }
        else if (voters >= 3 && _random.Next(8) == 0)
        {
            HangForLong(members, leader);
        }
        else if (voters >= 3 && _random.Next(3) == 0)
        {
            StrainLeases(members, leader);
        }
        else if (voters >= 3 && _random.Next(3) == 0)
        {
            BreakDisks(members, leader);
        }
        else if (voters >= 3 && _random.Next(3) > 0)
        {
            LoseLeader(members, leader);
        }
        else if (voters >= 3)
        {
            RestartFollower(members.First(machine => machine != leader && !machine.Member!.IsLearner));
        }
        else if (members.Length < 3 && _cluster.Settings.ElectionTimeout >= TimeSpan.FromSeconds(1))
        {
            AddLateMember(leader);
        }

        if (_random.Next(2) == 0)
        {
            RestartAll();
        }
        else if (_random.Next(3) == 0)
        {
            RollBackFollower();
        }
        else if (_random.Next(6) == 0)
        {
            FailCommits(Members().MinBy(machine => machine.Member!.IsLeader)!);
        }
    }

    /// <summary>
    /// Makes the leader fail, completely or partially. The other members must accept a write within a few election timeouts.
    /// </summary>
    private void LoseLeader(Machine[] members, Machine leader)
    {
        TimeSpan timeout = _cluster.Settings.ElectionTimeout;
        string how;
        switch (_random.Next(8))
        {
            case 0:
                how = "is killed";
                leader.StaysDown = true;
                leader.Crash(CrashLoss.None);
                break;
            case 1:
                how = "hears nobody";
                members.ToList().ForEach(machine => _cluster.Network.Cut(machine.Number, leader.Number));
                break;
            case 2:
                how = "is heard by nobody";
                members.ToList().ForEach(machine => _cluster.Network.Cut(leader.Number, machine.Number));
                break;
            case 3:
                how = "has a disk that does not respond";
                leader.Hold("log-writer", TimeSpan.FromMinutes(5));
                break;
            case 4:
                how = "stands still";
                leader.Pause(TimeSpan.FromMinutes(5));
                break;
            case 5:
                how = "waits for its log sink";
                leader.Hold("member", TimeSpan.FromMinutes(5));
                break;
            case 6:
                how = "is stopped";
                leader.StopGracefully(() => leader.StaysDown = true);
                Truth.Expect(_cluster.RunUntil(() => !leader.IsUp, 5 * timeout), "a leader does not stop");
                break;
            default:
                how = "is gone with as many others as may be";
                foreach (Machine machine in members.OrderBy(machine => machine != leader)
                    .Take((members.Count(each => !each.Member!.IsLearner) - 1) / 2))
                {
                    machine.StaysDown = true;
                    machine.Crash(CrashLoss.None);
                }

                break;
        }

        _cluster.Trace.Mark(leader.Number, $"the leader {how}", "!");
        Machine[] others = [.. members.Where(machine => machine != leader && machine.IsUp)];
        ExpectWrite(others, (12 * timeout) + TimeSpan.FromSeconds(2), $"the leader {how}");
        EndFaults();
        ExpectPromptRecovery(mayHaveSlowVotes: false);
        CheckConvergence();
    }

    /// <summary>
    /// Cuts off the leader together with one follower. The two are no quorum, so neither may confirm a read. Random partitions
    /// hardly ever show such a read as stale, because the leader steps down before the others have written anything.
    /// </summary>
    private void ReadInMinority(Machine[] members, Machine leader)
    {
        Machine[] minority = [leader, members.Where(machine => machine != leader).ElementAt(_random.Next(members.Length - 1))];
        _cluster.Trace.Mark(leader.Number, "the leader is cut off with one follower", "!");
        foreach (Machine other in members.Except(minority))
        {
            Array.ForEach(minority, machine => _cluster.Network.CutBothWays(machine.Number, other.Number));
        }

        Task[] reads = [.. minority.Select(machine => machine.Member!.ReadBarrierAsync(CancellationToken.None).AsTask())];
        _cluster.Run(3 * ElectionTimeout);
        Truth.Expect(!reads.Any(read => read.IsCompletedSuccessfully), "a read is confirmed without a quorum");
        EndFaults();
        CheckConvergence();
    }

    /// <summary>Restarting a follower must not cause an election.</summary>
    private void RestartFollower(Machine follower)
    {
        _cluster.Trace.Mark(follower.Number, "a follower is started again", "!");
        Member leader = Leader().Member!;
        ulong term = leader.Term;
        follower.Crash(CrashLoss.None);
        _cluster.Run(TimeSpan.FromMilliseconds(_random.Next(1, 3000)));
        follower.StartIfDown();

        // Streams take a moment to open. Otherwise a heartbeat would nearly always arrive before the follower's first tick.
        _cluster.Machines.ToList().ForEach(machine => _cluster.Network.Cut(machine.Number, follower.Number));
        _cluster.Run(TimeSpan.FromMilliseconds(60));
        _cluster.Network.HealAll();
        _cluster.Run(5 * _cluster.Settings.ElectionTimeout);
        CheckConvergence();
        ExpectToStay(leader.Id, term, "the start of a follower");
    }

    /// <summary>A new member that starts shortly after it was added must not cause an election.</summary>
    private void AddLateMember(Machine leader)
    {
        Machine late = _cluster.AddMachine();
        ulong term = leader.Member!.Term;
        Task<ClusterMember> adding = leader.Member!.AddMemberAsync([late.Url], isLearner: false, CancellationToken.None);
        if (!_cluster.RunUntil(() => adding.IsCompleted, TimeSpan.FromSeconds(10)) || !adding.IsCompletedSuccessfully)
        {
            // "member add" may be rejected if the existing members connected to each other only recently.
            return;
        }

        _cluster.Trace.Mark(late.Number, "a member comes late", "!");
        _cluster.Run(0.4 * _cluster.Settings.ElectionTimeout);
        late.Join(leader.Member!.Cluster, adding.Result.Id);
        CheckConvergence();
        ExpectToStay(leader.Member!.Id, term, "a new member");
    }

    private void ExpectToStay(ulong leader, ulong term, string what)
    {
        // A new term is allowed only if the old leader was removed from the cluster, perhaps by an earlier "member remove"
        // request.
        Member now = Leader().Member!;
        Truth.Expect(now.Term == term || now.Cluster.Removed.Contains(leader),
            $"{what} moved the term from {term} to {now.Term}");
    }

    /// <summary>Restarts all members, to check that each recovers from disk the state that it had in memory.</summary>
    private void RestartAll()
    {
        CheckStates();
        _cluster.Trace.Mark(-1, "all are started again");
        Machine[] members = Members();
        foreach (Machine machine in members)
        {
            machine.Crash((CrashLoss)_random.Next(4));
        }

        // Let time pass before restarting: request ids include the process's start time in milliseconds and must be unique.
        _cluster.Run(TimeSpan.FromMilliseconds(2));
        foreach (Machine machine in members)
        {
            machine.StartIfDown();
        }

        CheckConvergence();
    }
}
