using Quorate.Replication;
using Quorate.Replication.Membership;
using Quorate.Replication.Running;
using Quorate.Simulation.Disks;

namespace Quorate.Simulation.Cluster;

/// <summary>
/// Injects membership mishaps: lost disks, wrong peer URLs, dead learners, and a cluster that shrinks to one member.
/// </summary>
internal sealed partial class Nemesis
{
    private static readonly TimeSpan s_longChange = TimeSpan.FromMinutes(10);

    /// <summary>
    /// Whether a machine's disk may be wiped. All members must be running, and a majority must remain without this machine. The
    /// other members must also know that this machine has run before, or they would mistake its restart for a first start.
    /// </summary>
    public bool MayWipe(Machine machine) => MayChange && CanSpareOne() && machine.IsServing
        && cluster.Machines.Where(each => each.IsServing).All(each =>
            each.Member!.Cluster.Members.Count == cluster.Machines.Count(other => other.IsServing)
            && each.Member.Cluster.StatusOf(machine.Id!.Value) == MemberIdStatus.Started
            && each.Member.AppliedIndex >= cluster.Invariants.LastChange);

    /// <summary>
    /// Starts a machine with its old flags on an empty disk, often while it cannot reach its peers. Later, the operator replaces
    /// the machine's member.
    /// </summary>
    public void Wipe(Machine machine, TimeSpan noticedAfter, Random random)
    {
        if (random.Next(2) == 0 && !HasStopped)
        {
            Isolate(machine);
            HealLater(random);
            LoseLeaderSoon(random);
        }

        machine.Wipe();
        Change(async _ =>
        {
            await Task.Delay(noticedAfter, cluster.Clock);
            machine.Retire();
            await ReplaceAsync(machine);
        }, s_longChange);
    }

    private bool MakeMistake(FaultKind kind, Machine machine, Random random)
    {
        switch (kind)
        {
            case FaultKind.WipedDisk when MayWipe(machine):
                Wipe(machine, SomeTime(15_000, random) + TimeSpan.FromSeconds(2), random);
                return true;
            case FaultKind.Stranger:
                cluster.Network.StrangersAnswerUntil = cluster.Scheduler.Now + SomeTime(10_000, random);
                Operate(FaultKind.AddDeadLearner, machine, random);
                return true;
            case FaultKind.ShrinkAndGrow when MayChange:
                Change(cancellation => ShrinkAndGrowAsync(machine, random, cancellation), s_longChange);
                return true;
            default:
                return false;
        }
    }

    /// <summary>
    /// Removes all members except the given machine, and then adds new members. During the removals, the machine is made to apply
    /// Raft entries slowly.
    /// </summary>
    private async Task ShrinkAndGrowAsync(Machine machine, Random random, CancellationToken cancellation)
    {
        Member member = machine.Member!;
        if (cluster.Machines.FirstOrDefault(each => each.IsServing && each.Member!.IsLeader) is { } leader)
        {
            await leader.Member!.MoveLeaderAsync(member.Id, cancellation).WaitAsync(s_timeout, cluster.Clock, cancellation);
        }

        while (!HasStopped && member.Cluster.Sorted.FirstOrDefault(each => each.Id != member.Id) is { } other)
        {
            machine.SlowApplier(TimeSpan.FromMilliseconds(random.Next(400)), TimeSpan.FromSeconds(3));
            await member.RemoveMemberAsync(other.Id, cancellation).WaitAsync(s_timeout, cluster.Clock, cancellation);
        }

        for (int count = random.Next(1, 3); count > 0 && !HasStopped; count--)
        {
            await cluster.Clock.PauseAsync(SomeTime(6000, random), cancellation);
            await AddAsync(member, random, cancellation).WaitAsync(s_timeout, cluster.Clock, cancellation);
        }
    }

    /// <summary>Kills a learner that has run for a while. Promoting it must then fail.</summary>
    private async Task PromoteDeadAsync(Member member, Machine learner, ClusterMember added, CancellationToken cancellation)
    {
        learner.StaysDown = true;
        learner.Crash(CrashLoss.None);
        int incarnation = learner.Incarnation;
        try
        {
            await member.PromoteMemberAsync(added.Id, null, cancellation);
            Truth.Expect(learner.Incarnation != incarnation, "a learner was promoted while it was down");
        }
        finally
        {
            learner.StaysDown = false;
            learner.StartIfDown();
        }
    }

    /// <summary>Isolates a learner as soon as its promotion is proposed, so that it becomes a voter without knowing it.</summary>
    private void IsolateAtPromotion(Machine learner, Task promotion, Random random)
    {
        if (HasStopped || promotion.IsCompleted)
        {
            return;
        }

        if (cluster.Machines.Any(machine => machine.IsServing && machine.Core!.IsChangingConfiguration))
        {
            Isolate(learner);
            HealLater(random);
            return;
        }

        cluster.Scheduler.After(TimeSpan.FromMilliseconds(0.5), () => IsolateAtPromotion(learner, promotion, random));
    }
}
