using Quorate.Client.Simulation.Core;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;
using Quorate.Simulation.Network;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Client.Simulation.Joining;

/// <summary>Injects faults into the hosts of a simulated cluster and into the network between them.</summary>
internal sealed class JoiningNemesis
{
    private readonly Site _site;
    private readonly MembershipRules _rules;
    private readonly Random _random;
    private readonly Dictionary<Machine, TimeSpan> _disturbedUntil = [];

    /// <summary>
    /// Whether disks may be lost even if the cluster then loses its quorum. In that case the members must wait, and must not
    /// create a second cluster.
    /// </summary>
    private readonly bool _isReckless;

    public JoiningNemesis(Site site, MembershipRules rules)
    {
        (_site, _rules, _random) = (site, rules, site.World.NewRandom());
        _isReckless = _random.Chance(0.1);
        site.Stepped += OnStep;
    }

    public bool HasEnded { get; private set; }

    /// <inheritdoc cref="Machine.StartedWithForceFlag"/>
    public Action<Member>? StartedWithForceFlag { get; init; }

    private World World => _site.World;

    private SimulatedNetwork Network => _site.Cluster.Network;

    /// <summary>Injects faults for the planned duration of the run, and then ends all faults.</summary>
    public async Task RunAsync()
    {
        // Most runs inject no faults until the members have formed a cluster. With faults, forming the cluster could take the
        // whole run.
        for (bool waits = _random.Chance(0.7); waits && _rules.View is null;)
        {
            await World.SleepAsync(TimeSpan.FromMilliseconds(10));
        }

        World.HasFaults = true;
        for (TimeSpan end = World.Now + _site.Plan.Duration; World.Now < end;)
        {
            await World.SleepAsync(_site.Plan.FaultInterval * 2 * _random.NextDouble());
            if (_site.Faults.Count > 0 && _site.Hosts.Count > 0)
            {
                Inject(_random.Pick(_site.Faults), _random.Pick(_site.Hosts));
            }
        }

        World.Write("nemesis", "all faults end");
        (World.HasFaults, HasEnded) = (false, true);
        Network.EndFaults();
        foreach (Machine machine in _site.Hosts)
        {
            machine.Heal();
        }
    }

    public TimeSpan TimeUntilInterruption() => World.HasFaults && _site.Faults.Contains(JoiningFault.Interruption)
        ? _random.Seconds(0, _random.Pick(1, 8)) : Timeout.InfiniteTimeSpan;

    /// <summary>Whether a host may have seemed dead to its peers at any point since the given time.</summary>
    public bool WasDisturbedSince(Machine machine, TimeSpan time) =>
        _disturbedUntil.TryGetValue(machine, out TimeSpan until) && until >= time;

    /// <summary>
    /// Turns a host off permanently. Returns false, and does nothing, if the cluster cannot afford to lose that host's data.
    /// </summary>
    public bool TryDestroy(Machine machine)
    {
        if (!MayLose(machine))
        {
            return false;
        }

        _rules.LoseDataOf(machine);
        machine.Retire();
        return true;
    }

    private void OnStep(Machine caller, Machine callee, string request)
    {
        // Inject a fault more often at a request that changes the membership than at a read request. Membership changes are rare,
        // and most likely to reveal bugs.
        if (!World.HasFaults || !_site.Faults.Contains(JoiningFault.CrashAtStep)
            || !_random.Chance(request is "list" or "describe" ? 0.005 : 0.1))
        {
            return;
        }

        Machine victim = _random.Chance(0.7) ? caller : callee;
        JoiningFault fault = _random.Pick(JoiningFault.Crash, JoiningFault.CrashInWrite, JoiningFault.LostDisk);
        _site.Count("faults at a step");
        if (_random.Chance(0.5))
        {
            Inject(fault, victim);
        }
        else
        {
            // Delay the fault by up to 1.5 s, so that it can hit a joining member that is starting or receiving its first log
            // entries.
            World.Scheduler.After(_random.Seconds(0, _random.Pick(0.02, 0.3, 1.5)), () => Inject(fault, victim));
        }
    }

    private void Inject(JoiningFault fault, Machine machine)
    {
        if (!World.HasFaults || machine.IsGone)
        {
            return;
        }

        TimeSpan time = _random.Seconds(0.01, _random.Pick(0.3, 3, 10));
        CrashLoss loss = _random.Pick(Enum.GetValues<CrashLoss>());
        World.Write("nemesis", $"{fault}, {machine.Name}, {time.TotalSeconds:f2} s");
        switch (fault)
        {
            case JoiningFault.LostDisk when _site.Leaving.Contains(machine):
                // The member on this host is being replaced or removed. Turn the host off permanently, as Quorate's documentation
                // advises. Otherwise the host would restart on its empty disk and join the cluster again.
                TryDestroy(machine);
                break;
            case JoiningFault.LostDisk when MayLose(machine):
                LoseDisk(machine, time);
                break;
            case JoiningFault.ForgottenForceFlag
                when !machine.KeepsForceFlag && !_site.Leaving.Contains(machine) && MayLose(machine):
                ForgetForceFlag(machine, time);
                break;
            case JoiningFault.LateDisk when machine.Id is { } id && !_site.Leaving.Contains(machine) && MayLose(machine):
                MountLate(machine, id, time);
                break;
            case JoiningFault.UnreachableJoiner when _rules.View is not null && !_site.Counts.ContainsKey("unreachable joiners"):
                _site.Count("unreachable joiners");
                Machine stray = _site.AddHost();
                stray.IsPeerPortClosed = true;
                _site.Start(stray);
                break;
            case JoiningFault.Crash:
                machine.Crash(loss);
                World.Scheduler.After(time, machine.StartIfDown);
                Disturb([machine], time);
                break;
            case JoiningFault.CrashInWrite:
                machine.CrashAfter(_random.Next(_random.Pick(5, 40)), loss);
                Disturb([machine], _site.Plan.Duration);
                break;
            case JoiningFault.Partition:
                Machine[] side = [machine, .. _site.Hosts.Where(_ => _random.Chance(0.25))];
                foreach ((Machine one, Machine other) in side.SelectMany(one =>
                    _site.Etcd.Machines.Except(side).Select(other => (one, other))))
                {
                    Network.Cut(one.Number, other.Number);
                    Network.Cut(other.Number, one.Number);
                }

                HealAfter(time);
                break;
            case JoiningFault.CutLink when _random.Pick(_site.Hosts) is var other && other != machine:
                Network.Cut(machine.Number, other.Number);
                HealAfter(time);
                break;
            case JoiningFault.LostMessages:
                Network.Faults = new LinkFaults { Drop = 0.3, Duplicate = 0.1, HoldUp = 0.05, LongDelay = time };
                World.Scheduler.After(time, () => Network.Faults = LinkFaults.None);
                break;
            case JoiningFault.Pause:
                machine.Pause(time);
                Disturb([machine], time);
                break;
            case JoiningFault.SlowApplier:
                machine.Hold("applier", time);
                break;
        }
    }

    private void LoseDisk(Machine machine, TimeSpan downtime)
    {
        _site.Count("lost disks");
        _rules.LoseDataOf(machine);
        machine.LoseDisk();

        // It has forgotten that a learner is its own, and cannot withdraw it. That case needs the operator.
        machine.IsPeerPortClosed = false;
        World.Scheduler.After(downtime, machine.StartIfDown);
    }

    private void ForgetForceFlag(Machine machine, TimeSpan downtime)
    {
        LoseDisk(machine, downtime);
        machine.KeepsForceFlag = true;
        machine.StartedWithForceFlag = StartedWithForceFlag;
        machine.RefusedForceFlag = () =>
        {
            _site.Count("refused force flags");
            World.Scheduler.After(TimeSpan.Zero, machine.StartIfDown);
        };
        World.Scheduler.After(downtime + _random.Seconds(0, 4), () => Inject(JoiningFault.Crash, machine));
    }

    private void MountLate(Machine machine, ulong id, TimeSpan delay)
    {
        _rules.LoseDataOf(machine);
        Func<bool> mount = machine.UnmountDisk();
        machine.StartIfDown();
        Disturb([machine], delay + _site.Plan.Duration);
        World.Scheduler.After(delay, () =>
        {
            if (mount())
            {
                _site.Count("late disks");
                _rules.RecoverDataOf(machine);
                if (_site.GivenUp.Contains(id))
                {
                    _rules.AllowRemoval(id, () => true);
                    machine.Left += DiscardOutdatedData;
                }
            }
        });

        // The disk has come too late. The operator follows the advice in the log.
        void DiscardOutdatedData()
        {
            if (machine.Id == id && !_site.Leaving.Contains(machine))
            {
                _rules.LoseDataOf(machine);
                machine.LoseDisk();
            }
        }
    }

    private bool MayLose(Machine machine)
    {
        if (!_isReckless && !_rules.KeepsQuorumWithout(machine))
        {
            return false;
        }

        // Check whether this is the last initial member that still has its data. If it loses the data too, "cluster init" would
        // create a second cluster. So allow the loss only once the operator has stopped sending that command.
        if (machine.Id is not null && !_site.Founders.Any(other => other != machine && other is { IsGone: false, Id: not null }))
        {
            _site.MayFound &= _site.OpenFoundings > 0 || _rules.View is null;
            return !_site.MayFound;
        }

        return true;
    }

    private void HealAfter(TimeSpan time)
    {
        World.Scheduler.After(time, Network.HealAll);
        Disturb(_site.Etcd.Machines, time);
    }

    private void Disturb(IEnumerable<Machine> machines, TimeSpan time)
    {
        foreach (Machine machine in machines)
        {
            _disturbedUntil[machine] = TimeSpan.FromTicks(
                Math.Max((World.Now + time).Ticks, _disturbedUntil.GetValueOrDefault(machine).Ticks));
        }
    }
}
