using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Replication.Membership;
using Quorate.Simulation.Clients;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Simulation.Cluster;

/// <summary>Simulates an administrator's actions, such as membership changes, while faults are being injected.</summary>
internal sealed partial class Nemesis
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(10);

    /// <summary>Machine numbers from this value on are used for members that never start.</summary>
    private const int DeadLearner = 1000;

    /// <summary>
    /// Whether a membership change is in progress. The quorum may then include a member that has not started yet.
    /// </summary>
    public bool IsChanging { get; private set; }

    /// <summary>
    /// Whether a membership change may start. No other change may be in progress. After a file was corrupted, the affected member
    /// first gets time to recover or fail.
    /// </summary>
    private bool MayChange => !IsChanging && cluster.Scheduler.Now >= _noChangesUntil;

    /// <summary>The membership according to the member that has applied the most entries.</summary>
    private ClusterView? Newest =>
        cluster.Machines.Where(machine => machine.IsServing).MaxBy(machine => machine.Member!.AppliedIndex)?.Member!.Cluster;

    private bool Operate(FaultKind kind, Machine machine, Random random)
    {
        Member member = machine.Member!;
        switch (kind)
        {
            case FaultKind.TransferLeadership:
                Transfer(random);
                return true;
            case FaultKind.Compact:
                Try(cancellation => CompactAsync(member, random.Next(3) == 0 ? 0 : random.Next(20), cancellation));
                return true;
            case FaultKind.Defragment:
                Try(member.DefragmentAsync);
                return true;
            case FaultKind.Snapshot:
                Try(cancellation => SnapshotReader.ReadAsync(cluster, machine, TimeSpan.FromMilliseconds(random.Next(2000)),
                    cancellation));
                return true;
            case FaultKind.AddMember when MayChange && member.Cluster.Members.Count < 7:
                Change(cancellation => AddAsync(member, random, cancellation));
                DisturbChange(random);
                return true;
            case FaultKind.RemoveMember when MayChange && member.Cluster.Members.Values.Count(each => !each.IsLearner) > 1:
                Change(cancellation => RemoveAsync(member, random, cancellation));
                DisturbChange(random);
                return true;
            case FaultKind.ChangesAtOnce when MayChange && cluster.Settings.StrictReconfiguration
                && Newest!.Members.Values.Count(each => !each.IsLearner) is > 2 and < 7
                && cluster.Machines.Any(each => each.IsServing && each.Member!.AppliedIndex >= cluster.Invariants.LastChange):
                // This fault adds voters that never start, so it needs a cluster of at least three voters. A cluster with one
                // voter always accepts a second one, as in etcd, and would lose its quorum. A cluster with two voters can shrink
                // to one, because a member removal that timed out earlier can still commit. A member that lags would count
                // voters that are gone.
                Change(cancellation => AddDeadVotersAsync(random, cancellation), TimeSpan.FromMinutes(10));
                return true;
            case FaultKind.AddDeadLearner when MayChange && member.Cluster.Members.Count < 7:
                Change(cancellation => AddDeadLearnerAsync(member, cancellation), TimeSpan.FromMinutes(10));
                return true;
            default:
                return false;
        }
    }

    private void Transfer(Random random)
    {
        if (cluster.Machines.FirstOrDefault(machine => machine.IsServing && machine.Member!.IsLeader)?.Member is { } leader)
        {
            ulong[] ids = [.. leader.Cluster.Members.Keys.Order()];
            Try(cancellation => leader.MoveLeaderAsync(ids[random.Next(ids.Length)], cancellation));
        }
    }

    /// <summary>
    /// Makes the leader fail when only some members have applied a membership change, which is the riskiest moment.
    /// </summary>
    private void DisturbChange(Random random)
    {
        TimeSpan timeout = cluster.Settings.ElectionTimeout;
        if (random.Next(2) == 0)
        {
            return;
        }

        foreach (Machine machine in cluster.Machines.Where(_ => random.Next(2) == 0))
        {
            machine.Hold("applier", 4 * timeout * random.NextDouble());
        }

        // Request peer URL updates on several members at once, to test that Raft allows only one pending configuration change.
        foreach (Machine machine in cluster.Machines.Where(machine => machine.IsServing))
        {
            Member member = machine.Member!;
            cluster.Scheduler.After(2 * timeout * random.NextDouble(),
                () => Try(cancellation => member.UpdateMemberAsync(machine.Id!.Value, [machine.Url], cancellation)));
        }

        LoseLeaderSoon(random);
    }

    private void LoseLeaderSoon(Random random) => cluster.Scheduler.After(cluster.Settings.ElectionTimeout * random.NextDouble(),
        () =>
    {
        if (!HasStopped && random.Next(2) == 0)
        {
            Transfer(random);
        }
        else if (!HasStopped && cluster.Machines.FirstOrDefault(machine => machine.IsServing
            && machine.Member!.IsLeader) is { } leader)
        {
            leader.Crash(Disks.CrashLoss.All);
            RestartLater(leader, random);
        }
    });

    private async Task CompactAsync(Member member, int behind, CancellationToken cancellation)
    {
        long revision = member.Keyspace.Revision - behind;
        if (revision > 1)
        {
            cluster.Compacted = Math.Max(cluster.Compacted, revision);
            await member.ProposeAsync(new InternalRaftRequest { Compaction = new CompactionRequest { Revision = revision } },
                cancellation);
        }
    }

    private async Task AddAsync(Member member, Random random, CancellationToken cancellation)
    {
        Machine machine = cluster.AddMachine(reusesAddress: random.Next(2) == 0);
        bool isLearner = random.Next(2) == 0;
        ClusterMember added = await member.AddMemberAsync([machine.Url], isLearner, cancellation);
        machine.Join(member.Cluster, added.Id);
        if (isLearner)
        {
            await cluster.Clock.PauseAsync(TimeSpan.FromMilliseconds(random.Next(100, 8000)), cancellation);
            if (random.Next(4) == 0 && !HasStopped)
            {
                await PromoteDeadAsync(member, machine, added, cancellation);
                return;
            }

            Task promotion = member.PromoteMemberAsync(added.Id, null, cancellation);
            if (random.Next(2) == 0)
            {
                IsolateAtPromotion(machine, promotion, random);
            }

            await promotion;
        }
    }

    private async Task RemoveAsync(Member member, Random random, CancellationToken cancellation)
    {
        ulong[] ids = [.. member.Cluster.Members.Keys.Order()];
        ulong leader = member.LeaderId, removed = leader != 0 && random.Next(2) == 0 ? leader : ids[random.Next(ids.Length)];
        if (random.Next(2) == 0)
        {
            CrashOthersAtRemoval(removed, random);
        }

        await member.RemoveMemberAsync(removed, cancellation);
    }

    /// <summary>
    /// Waits until the given member has applied its own removal, and then cuts the power of all members that have not applied it.
    /// During the wait, the network drops TimeoutNow messages, so a leader that is being removed cannot transfer its leadership.
    /// </summary>
    private void CrashOthersAtRemoval(ulong removed, Random random)
    {
        TimeSpan end = cluster.Scheduler.Now + (3 * cluster.Settings.ElectionTimeout);
        cluster.Network.LosesHandovers = true;
        Check();

        void Check()
        {
            if (HasStopped || cluster.Scheduler.Now >= end
                || cluster.Machines.FirstOrDefault(machine => machine.IsUp && machine.Id == removed)?.Member is not { } member)
            {
                cluster.Network.LosesHandovers = false;
            }
            else if (!member.Cluster.Removed.Contains(removed))
            {
                cluster.Scheduler.After(TimeSpan.FromMilliseconds(0.2), Check);
            }
            else
            {
                cluster.Network.LosesHandovers = false;
                foreach (Machine machine in cluster.Machines.Where(machine => machine.IsUp
                    && machine.Member?.Cluster.Removed.Contains(removed) == false))
                {
                    machine.Crash(Disks.CrashLoss.All);
                    RestartLater(machine, random);
                }
            }
        }
    }

    /// <summary>Adds several voters at once and never starts them. The running members must remain a majority.</summary>
    private async Task AddDeadVotersAsync(Random random, CancellationToken cancellation)
    {
        Member[] asked = [.. cluster.Machines.Where(machine => machine.IsServing).Select(machine => machine.Member!)];
        await Task.WhenAll(Enumerable.Range(0, 4).Select(async number =>
        {
            try
            {
                await asked[random.Next(asked.Length)].AddMemberAsync(
                    [$"http://machine-{DeadLearner + (100 * cluster.Machines.Count) + number}:2380"], isLearner: false,
                        cancellation);
            }
            catch (Exception error) when (Caller.IsExpected(error))
            {
                cluster.Trace.Write(-1, $"a member is not added: {error.Message}");
            }
        }));
        foreach (ulong id in DeadMembers())
        {
            await RemoveWithRetriesAsync(id);
        }
    }

    private ulong[] DeadMembers() =>
        [.. Newest?.Sorted.Where(each => Machine.NumberOf(each.PeerUrls[0]) >= DeadLearner).Select(each => each.Id) ?? []];

    /// <summary>Adds a learner that never starts, checks that it cannot be promoted, and removes it.</summary>
    private async Task AddDeadLearnerAsync(Member member, CancellationToken cancellation)
    {
        string url = $"http://machine-{DeadLearner + cluster.Machines.Count}:2380";
        ulong id = (await member.AddMemberAsync([url], isLearner: true, cancellation)).Id;
        try
        {
            await member.PromoteMemberAsync(id, null, cancellation).WaitAsync(s_timeout, cluster.Clock, cancellation);
            throw new SimulationFailure("a learner that never started was promoted");
        }
        catch (Exception error) when (Caller.IsExpected(error))
        {
            await RemoveWithRetriesAsync(id);
        }
    }

    /// <summary>Replaces a member that has lost its disk with a new member.</summary>
    private async Task ReplaceAsync(Machine lost)
    {
        await RemoveWithRetriesAsync(lost.Id!.Value);
        Machine machine = cluster.AddMachine(reusesAddress: false);
        while (machine.NeedsMemberList && !cluster.HasEnded)
        {
            await TryAfterPauseAsync(async member =>
            {
                ClusterMember added = await member.AddMemberAsync([machine.Url], isLearner: false, CancellationToken.None);
                machine.Join(member.Cluster, added.Id);
            });
        }
    }

    /// <summary>
    /// After fault injection has ended, removes the members that were added but never started. Such a member may exist even if
    /// the request to add it returned an error.
    /// </summary>
    private async Task SweepAsync()
    {
        while (!cluster.HasEnded)
        {
            await TryAfterPauseAsync(async member =>
            {
                if (HasStopped && member.Cluster.Sorted.FirstOrDefault(each =>
                    Machine.NumberOf(each.PeerUrls[0]) >= DeadLearner) is { } dead)
                {
                    await member.RemoveMemberAsync(dead.Id, CancellationToken.None);
                }
            });
        }
    }

    private async Task RemoveWithRetriesAsync(ulong id)
    {
        bool isRemoved = false;
        while (!isRemoved && !cluster.HasEnded)
        {
            await TryAfterPauseAsync(async member =>
            {
                if (member.Cluster.Members.ContainsKey(id))
                {
                    await member.RemoveMemberAsync(id, CancellationToken.None);
                }

                isRemoved = member.Cluster.Removed.Contains(id);
            });
        }
    }

    private async Task TryAfterPauseAsync(Func<Member, Task> step)
    {
        await Task.Delay(TimeSpan.FromSeconds(1), cluster.Clock);
        if (cluster.Machines.FirstOrDefault(machine => machine.IsServing && machine.Member!.LeaderId != 0)?.Member is { } member)
        {
            try
            {
                await step(member).WaitAsync(s_timeout, cluster.Clock);
            }
            catch (Exception error) when (Caller.IsExpected(error))
            {
                cluster.Trace.Write(-1, $"once more: {error.Message}");
            }
        }
    }

    private void Change(Func<CancellationToken, Task> change, TimeSpan? timeout = null)
    {
        IsChanging = true;
        Try(async cancellation =>
        {
            try
            {
                await change(cancellation);
            }
            finally
            {
                IsChanging = false;
            }
        }, timeout);
    }

    private void Try(Func<CancellationToken, Task> action, TimeSpan? timeout = null) => cluster.Begin(async () =>
    {
        using var limit = new CancellationTokenSource(timeout ?? s_timeout, cluster.Clock);
        try
        {
            await action(limit.Token).WaitAsync(timeout ?? s_timeout, cluster.Clock);
        }
        catch (Exception error) when (Caller.IsExpected(error))
        {
            cluster.Trace.Write(-1, $"in vain: {error.Message}");
        }
    });
}
