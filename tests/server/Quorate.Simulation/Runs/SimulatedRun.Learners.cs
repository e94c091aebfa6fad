using Quorate.Replication.Membership;
using Quorate.Replication.Running;
using Quorate.Simulation.Clients;
using Quorate.Simulation.Cluster;

namespace Quorate.Simulation.Runs;

/// <summary>Clients and faults treat learners like all other members. This part checks what is special about them.</summary>
internal sealed partial class SimulatedRun
{
    private void AddReplicas()
    {
        for (int count = 0; count < _cluster.Settings.Replicas; count++)
        {
            // A member allows changes only after five seconds of contact with its peers.
            _cluster.Run(OnSlowestClock(TimeSpan.FromSeconds(6)));
            Member leader = Leader().Member!;
            Machine replica = _cluster.AddMachine();
            Task<ClusterMember> adding = leader.AddMemberAsync([replica.Url], isLearner: true, CancellationToken.None);
            Truth.Expect(Await(adding), $"a healthy cluster adds no learner: {adding.Exception?.Message}");
            _cluster.Run(ElectionTimeout);
            replica.Join(leader.Cluster, adding.Result.Id);
            Truth.Expect(_cluster.RunUntil(() => replica.IsServing, s_step), "a new learner does not come to serve");
        }
    }

    /// <summary>
    /// Cuts the learners off from the voters, sometimes together with a leader that is no quorum by itself. That side must
    /// confirm nothing, and its learners must give up their leader as soon as followers would, although they never campaign.
    /// </summary>
    private void CutOffLearners()
    {
        Machine[] members = Members();
        Machine[] learners = [.. members.Where(machine => machine.Member!.IsLearner)];
        if (learners.Length == 0)
        {
            return;
        }

        Machine leader = Leader();
        bool IsLeaderless(Machine machine) => machine.Member!.LeaderId == 0;
        Truth.Expect(!_cluster.RunUntil(() => learners.Any(IsLeaderless), 3 * ElectionTimeout) || !leader.Member!.IsLeader,
            "a learner gives up a healthy leader");

        bool keepsLeader = members.Length - learners.Length > 1 && _random.Next(2) == 0;
        Machine[] side = keepsLeader ? [leader, .. learners] : learners;
        _cluster.Trace.Mark(-1, keepsLeader ? "the leader is cut off with the learners" : "the learners are cut off", "!");
        foreach (Machine other in members.Except(side))
        {
            Array.ForEach(side, machine => _cluster.Network.CutBothWays(machine.Number, other.Number));
        }

        var client = new KeyClient(_cluster, 2000 + _lastClients++, new Random(_random.Next()));
        Task[] reads = [.. side.Select(machine => machine.Member!.ReadBarrierAsync(CancellationToken.None).AsTask())];
        Task<bool>[] writes = [.. learners.Select(machine => client.WriteAsync(machine.Member!))];

        // A timeout is random, and at most twice the configured one. A leader needs as long to notice that it has no quorum.
        _cluster.Run(OnSlowestClock((keepsLeader ? 4.5 : 2.5) * ElectionTimeout));
        Truth.Expect(!reads.Any(read => read.IsCompletedSuccessfully), "a read is confirmed with the help of a learner");
        Truth.Expect(!writes.Any(write => write.IsCompleted && write.Result), "a write is committed with the help of a learner");
        Truth.Expect(learners.All(IsLeaderless), "a learner that is cut off keeps its leader");
        EndFaults();
        Truth.Expect(_cluster.RunUntil(() => writes.All(write => write.IsCompleted), s_step), "a write at a learner never ends");
        CheckConvergence();

        // Until one of its writes succeeds, a member adds the time for which the lost ones have waited to that of the next.
        Array.ForEach(learners, learner => ExpectWrite([learner], 12 * ElectionTimeout, "a learner is connected again"));
        CheckConvergence();
    }
}
