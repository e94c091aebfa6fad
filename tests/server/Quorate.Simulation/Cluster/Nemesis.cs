using Quorate.Simulation.Disks;
using Quorate.Simulation.Network;

namespace Quorate.Simulation.Cluster;

/// <summary>Injects the planned faults until <see cref="HasStopped"/> is set.</summary>
internal sealed partial class Nemesis(ClusterOfMachines cluster)
{
    private TimeSpan _noChangesUntil;
    private bool _hasHung;

    public SortedDictionary<FaultKind, long> Counts { get; } = [];

    public bool HasStopped { get; set; }

    public void Begin(IReadOnlyList<PlannedFault> plan)
    {
        cluster.Lost = machine => Change(cancellation => ReplaceAsync(machine), timeout: TimeSpan.FromMinutes(10));
        cluster.Begin(SweepAsync);
        foreach (PlannedFault fault in plan)
        {
            cluster.Scheduler.After(fault.At, () =>
            {
                if (!HasStopped && Do(fault.Kind, new Random(fault.Seed)))
                {
                    Counts[fault.Kind] = Counts.GetValueOrDefault(fault.Kind) + 1;
                    cluster.Trace.Mark(-1, $"fault {fault.Number}: {fault.Kind}");
                }
            });
        }
    }

    private bool Do(FaultKind kind, Random random)
    {
        Machine[] up = [.. cluster.Machines.Where(machine => machine.IsUp)];
        if (up.Length == 0)
        {
            return false;
        }

        Machine machine = up[random.Next(up.Length)];
        switch (kind)
        {
            case FaultKind.Links:
                DisturbLinks(random);
                cluster.Network.ResetSome(random);
                return true;
            case FaultKind.Partition:
                Partition(random);
                return true;
            case FaultKind.OneWay:
                CutOneWay(machine, random);
                cluster.Network.ResetSome(random);
                return true;
            case FaultKind.PowerLoss:
                machine.Crash((CrashLoss)random.Next(4));
                RestartLater(machine, random);
                return true;
            case FaultKind.PowerLossAtWrite:
                machine.CrashAfter(random.Next(60), (CrashLoss)random.Next(4));
                return true;
            case FaultKind.PowerLossOfAll:
                foreach (Machine each in up)
                {
                    each.Crash((CrashLoss)random.Next(4));
                    RestartLater(each, random);
                }

                return true;
            case FaultKind.Kill when machine.IsServing && random.Next(2) == 0:
                machine.StopGracefully(() => RestartLater(machine, random));
                return true;
            case FaultKind.Kill:
                machine.Crash(CrashLoss.None);
                RestartLater(machine, random);
                return true;
            case FaultKind.Pause:
                Pause(random.Next(2) == 0 ? machine : up.FirstOrDefault(each =>
                    each is { IsServing: true, Member.IsLeader: true }) ?? machine, random);
                return true;
            default:
                return DisturbMachine(kind, machine, random)
                    || (machine.IsServing && (Operate(kind, machine, random) || MakeMistake(kind, machine, random)));
        }
    }

    private bool DisturbMachine(FaultKind kind, Machine machine, Random random)
    {
        switch (kind)
        {
            case FaultKind.SlowDisk:
                machine.SlowDisk(TimeSpan.Zero, TimeSpan.FromMilliseconds(random.Next(1, random.Next(2) == 0 ? 800 : 12_000)),
                    TimeSpan.FromMilliseconds(random.Next(100, 20_000)));
                return true;
            case FaultKind.SlowDisks:
                SlowAllDisks(random);
                return true;
            case FaultKind.SlowApplier when random.Next(2) == 0:
                machine.SlowApplier(TimeSpan.FromMilliseconds(random.Next(400)), SomeTime(8_000, random));
                return true;
            case FaultKind.Hang:
                return Hang(machine, random);
            case FaultKind.SlowApplier:
                machine.Hold("applier", SomeTime(8_000, random));
                return true;
            case FaultKind.StuckLogSink:
                machine.StickLogSink(SomeTime(10_000, random));
                return true;
            case FaultKind.FullDisk:
                machine.FillDisk(random.Next(200_000));
                cluster.Scheduler.After(SomeTime(10_000, random), machine.FreeDisk);
                return true;
            case FaultKind.FailedWrite:
                machine.FailAfter(random.Next(60));
                return true;
            case FaultKind.ClockJump:
                machine.JumpClock(TimeSpan.FromSeconds(random.Next(-3600, 3600)));
                return true;
            case FaultKind.DamagedFile:
                return Damage(machine, random);
            case FaultKind.LagTwice:
                LagTwice(machine, random);
                return true;
            default:
                return false;
        }
    }

    private void SlowAllDisks(Random random)
    {
        TimeSpan sync = (1 + (3 * random.NextDouble())) * cluster.Settings.ElectionTimeout, time = SomeTime(20_000, random);
        foreach (Machine machine in cluster.Machines)
        {
            machine.SlowDisk(sync, 1.5 * sync, time);
        }
    }

    /// <summary>
    /// Whether the cluster would keep its quorum if one machine failed. Members may have different member lists, so each list is
    /// checked.
    /// </summary>
    private bool CanSpareOne() => !IsChanging && cluster.Machines.Where(each => !each.IsGone && each.IsKnown).All(each =>
        each.IsServing && !each.Core!.IsChangingConfiguration
        && HasSpareVoter([.. each.Member!.Cluster.Sorted.Where(member => !member.IsLearner).Select(member => member.Id)]));

    /// <summary>A voter that was added but never starts counts for the quorum, and gives no vote.</summary>
    private bool HasSpareVoter(IReadOnlyList<ulong> voters) =>
        voters.Count(id => cluster.Machines.Any(machine => machine.Id == id)) - 1 > voters.Count / 2;

    /// <summary>
    /// Corrupts a file on the given machine. The machine may then have to be replaced, so this method does nothing if the cluster
    /// needs the machine for its quorum.
    /// </summary>
    private bool Damage(Machine machine, Random random)
    {
        if (!CanSpareOne())
        {
            return false;
        }

        machine.Crash(CrashLoss.None);
        bool isDamaged = machine.Damage(random);
        _noChangesUntil = cluster.Scheduler.Now + TimeSpan.FromSeconds(5);
        cluster.Scheduler.After(TimeSpan.FromMilliseconds(100), machine.StartIfDown);
        return isDamaged;
    }

    /// <summary>
    /// Makes the machine hang. This happens at most once per simulation, and only if at least three machines are serving, so that
    /// the others can continue.
    /// </summary>
    private bool Hang(Machine machine, Random random)
    {
        if (_hasHung || cluster.Machines.Count(each => each.IsServing) < 3)
        {
            return false;
        }

        _hasHung = true;
        cluster.Trace.Mark(machine.Number, $"its {machine.Hang(random)} hangs", "!");
        return true;
    }

    private void LagTwice(Machine machine, Random random)
    {
        TimeSpan first = SomeTime(5000, random), between = TimeSpan.FromMilliseconds(random.Next(50, 1500)),
            second = SomeTime(5000, random);
        Isolate(machine);
        cluster.Scheduler.After(first, () =>
        {
            if (!HasStopped)
            {
                machine.Hold("applier", between + second + TimeSpan.FromMilliseconds(random.Next(3000)));
                cluster.Network.HealAll();
            }
        });
        cluster.Scheduler.After(first + between, () =>
        {
            if (!HasStopped)
            {
                Isolate(machine);
            }
        });
        cluster.Scheduler.After(first + between + second, () =>
        {
            if (!HasStopped)
            {
                cluster.Network.HealAll();
                if (random.Next(3) == 0)
                {
                    machine.CrashAfter(random.Next(20), (CrashLoss)random.Next(4));
                }
            }
        });
    }

    /// <summary>Drops all messages to a machine. Messages from the machine are still delivered.</summary>
    private void Isolate(Machine machine) => cluster.Machines.ToList()
        .ForEach(other => cluster.Network.Cut(other.Number, machine.Number));

    /// <summary>
    /// Suspends a machine. Sometimes the machine also receives no messages until a while after it resumes, so that a deposed
    /// leader keeps running without learning of the new term.
    /// </summary>
    private void Pause(Machine machine, Random random)
    {
        TimeSpan time = SomeTime(15_000, random);
        machine.Pause(time);
        if (random.Next(2) == 0)
        {
            Isolate(machine);
            cluster.Scheduler.After(time + (cluster.Settings.ElectionTimeout * random.NextDouble()), () =>
            {
                if (!HasStopped)
                {
                    cluster.Network.HealAll();
                }
            });
        }
    }

    private void DisturbLinks(Random random)
    {
        TimeSpan delay = TimeSpan.FromMilliseconds(random.Next(1, 200));
        cluster.Network.Faults = random.Next(3) == 0 ? LinkFaults.None : new LinkFaults
        {
            Drop = 0.3 * random.NextDouble() * random.Next(2),
            Duplicate = 0.2 * random.NextDouble() * random.Next(2),
            HoldUp = 0.02 * random.NextDouble() * random.Next(2),
            Garbage = 0.01 * random.NextDouble() * random.Next(2),
            MinDelay = delay * random.NextDouble(),
            MaxDelay = delay,
        };
    }

    private void Partition(Random random)
    {
        bool[] side = [.. cluster.Machines.Select(_ => random.Next(2) == 0)];
        for (int from = 0; from < side.Length; from++)
        {
            for (int to = 0; to < side.Length; to++)
            {
                if (side[from] != side[to])
                {
                    cluster.Network.Cut(from, to);
                }
            }
        }

        HealLater(random);
    }

    private void CutOneWay(Machine machine, Random random)
    {
        foreach (Machine other in cluster.Machines)
        {
            if (random.Next(2) == 0)
            {
                cluster.Network.Cut(machine.Number, other.Number);
            }
            else if (random.Next(3) == 0)
            {
                cluster.Network.Cut(other.Number, machine.Number);
            }
        }

        HealLater(random);
    }

    private void HealLater(Random random) =>
        cluster.Scheduler.After(SomeTime(12_000, random), () =>
        {
            if (!HasStopped)
            {
                cluster.Network.HealAll();
            }
        });

    /// <summary>
    /// Returns a random duration that is usually about an election timeout, so that the effects of faults overlap.
    /// </summary>
    private static TimeSpan SomeTime(int most, Random random) =>
        TimeSpan.FromMilliseconds(random.Next(3) == 0 ? random.Next(10, most) : random.Next(10, 2500));

    /// <summary>
    /// Schedules a machine's restart. Sometimes also makes the leader fail while the restarted machine is catching up.
    /// </summary>
    private void RestartLater(Machine machine, Random random) => cluster.Scheduler.After(SomeTime(10_000, random), () =>
    {
        machine.StartIfDown();
        if (!HasStopped && random.Next(4) == 0)
        {
            machine.Hold("applier", 5 * cluster.Settings.ElectionTimeout * random.NextDouble());
            LoseLeaderSoon(random);
        }
        else if (!HasStopped && random.Next(4) == 0)
        {
            // Sometimes the restarted machine loses power again while it catches up.
            cluster.Scheduler.After(TimeSpan.FromMilliseconds(random.Next(200)), () =>
            {
                if (!HasStopped)
                {
                    machine.CrashAfter(random.Next(30), CrashLoss.Tail);
                }
            });
        }
    });
}
