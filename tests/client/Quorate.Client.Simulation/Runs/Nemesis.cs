using Quorate.Client.Simulation.Core;
using Quorate.Client.Simulation.Network;
using Quorate.Client.Simulation.Programs;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;
using Quorate.Storage.Bolt;

namespace Quorate.Client.Simulation.Runs;

/// <summary>
/// Injects network faults, member failures and operator actions. Delayed and lost messages are injected by <see cref="Link"/>.
/// </summary>
internal sealed class Nemesis(Scene scene)
{
    private const long Bump = 1_000_000;

    private static readonly TimeSpan s_callLimit = TimeSpan.FromSeconds(10);

    private readonly Random _random = scene.World.NewRandom();
    private (byte[] Database, History Origin)? _snapshot;

    private World World => scene.World;

    private Etcd Etcd => scene.Etcd;

    /// <summary>Injects faults for the planned duration of the simulation, and then repairs all of them.</summary>
    public async Task RunAsync()
    {
        for (TimeSpan end = World.Now + scene.Plan.Duration; World.Now < end;)
        {
            await World.SleepAsync(scene.Plan.FaultInterval * 2 * _random.NextDouble());
            if (scene.Plan.Faults.Count > 0)
            {
                await InjectAsync(_random.Pick(scene.Plan.Faults));
            }
        }

        Etcd.Cluster.Network.EndFaults();
        foreach (Machine machine in Etcd.Machines)
        {
            machine.Heal();
        }

        foreach (Link link in scene.Network.Links)
        {
            link.RefusedUntil = World.Now;
        }

        while (scene.Plan.Has(Fault.QuotaAlarm) && !await SetAlarmAsync(isOn: false))
        {
            await World.SleepAsync(TimeSpan.FromSeconds(1));
        }

        World.Write("nemesis", "all faults end");
        World.HasFaults = false;
    }

    /// <summary>Cuts the links between a member and its peers.</summary>
    public void Isolate(Machine machine)
    {
        foreach (Machine peer in Etcd.Machines)
        {
            Etcd.Cluster.Network.Cut(machine.Number, peer.Number);
            Etcd.Cluster.Network.Cut(peer.Number, machine.Number);
        }
    }

    private async Task InjectAsync(Fault fault)
    {
        Machine machine = _random.Pick(Etcd.Machines);
        Link[] links = _random.Pick(scene.Network.Programs);
        TimeSpan time = _random.Seconds(0.1, Link.LongestDelay);
        KeyValue[] leased = [.. Etcd.History.Pairs.Where(pair => pair.Lease != 0)];
        KeyValue? victim = leased.Length > 0 ? _random.Pick(leased) : null;
        World.Write("nemesis", $"{fault}, member {machine.Number}, {time.TotalSeconds:f1} s, {victim?.Key.ToStringUtf8()}");
        switch (fault)
        {
            case Fault.LateRequests or Fault.LateAnswers or Fault.LostAnswers:
                foreach (Link link in _random.Chance(0.5) ? links : scene.Network.Links)
                {
                    link.BurstUntil = World.Now + time;
                }

                break;
            case Fault.BrokenConnections:
                Array.ForEach(links, link => link.Break());
                break;
            case Fault.SilentLinks:
                foreach (Link link in links.Where(link => link.SilentUntil < World.Now && _random.Chance(0.7)))
                {
                    link.SilentUntil = World.Now + time;
                }

                break;
            case Fault.RefusedConnections:
                Array.ForEach(links, link => link.RefusedUntil = World.Now + (2 * time));
                Array.ForEach(links, link => link.Break());
                break;
            case Fault.PausedMember:
                machine.Pause(time);
                break;
            case Fault.KilledMember:
                machine.Crash(CrashLoss.None);
                Break(link => link.Member == machine.Number);
                World.Scheduler.After(time, machine.StartIfDown);
                break;
            case Fault.IsolatedMember:
                Isolate(machine);
                World.Scheduler.After(time, Etcd.Cluster.Network.HealAll);
                break;
            case Fault.DeletedKey when victim is not null:
                Etcd.DeletedByOperator.Add((victim.Key.ToStringUtf8(), victim.CreateRevision));
                await ProposeAsync(new InternalRaftRequest { Txn = DeletionOf(victim) });
                break;
            case Fault.RevokedLease when victim is not null:
                Etcd.RevokedByOperator.Add(victim.Lease);
                await ProposeAsync(new InternalRaftRequest { LeaseRevoke = new() { ID = victim.Lease } });
                break;
            case Fault.Compaction:
                await ProposeAsync(new InternalRaftRequest { Compaction = new() { Revision = Etcd.History.Revision } });
                break;
            case Fault.QuotaAlarm:
                await SetAlarmAsync(isOn: _random.Chance(0.5));
                break;
            case Fault.Restore when _snapshot is null || _random.Chance(0.4):
                await TakeSnapshotAsync(machine);
                break;
            case Fault.Restore:
                await RestoreAsync(_snapshot.Value, time);
                break;
        }
    }

    private static TxnRequest DeletionOf(KeyValue pair) => new()
    {
        Compare = { Condition.CreateRevision(pair.Key.ToStringUtf8(), Comparison.Equal, pair.CreateRevision).Wire },
        Success = { new RequestOp { RequestDeleteRange = new() { Key = pair.Key } } },
    };

    private void Break(Func<Link, bool> which)
    {
        foreach (Link link in scene.Network.Links.Where(which))
        {
            link.Break();
        }
    }

    private Task<bool> SetAlarmAsync(bool isOn) => ProposeAsync(new InternalRaftRequest
    {
        Alarm = new()
        {
            Action = isOn ? AlarmRequest.Types.AlarmAction.Activate : AlarmRequest.Types.AlarmAction.Deactivate,
            Alarm = AlarmType.Nospace,
            MemberID = 1,
        },
    });

    /// <summary>
    /// Proposes a request on the leader. Returns false on failure, in which case the request may still have taken effect.
    /// </summary>
    private async Task<bool> ProposeAsync(InternalRaftRequest request)
    {
        if (Etcd.Machines.FirstOrDefault(machine => machine.IsServing && machine.Member!.IsLeader)?.Member is not { } leader)
        {
            return false;
        }

        Task proposal = leader.ProposeAsync(request, CancellationToken.None).AsTask().WaitAsync(s_callLimit, World.Clock);
        await proposal.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        return proposal.IsCompletedSuccessfully;
    }

    private async Task TakeSnapshotAsync(Machine machine)
    {
        if (machine.IsServing)
        {
            History origin = Etcd.History;
            using BoltReadTransaction snapshot = await machine.Member!.SnapshotAsync(CancellationToken.None);
            using var database = new MemoryStream();
            snapshot.CopyTo(part => database.Write(part));
            _snapshot = (database.ToArray(), origin);
        }
    }

    private async Task RestoreAsync((byte[] Database, History Origin) snapshot, TimeSpan outage)
    {
        (long bump, bool hasNewToken) = (_random.Pick(0, Bump * Etcd.Histories.Count), _random.Chance(0.5));
        World.Write("nemesis", $"restores with a bump of {bump} and {(hasNewToken ? "a new" : "the same")} token");
        Etcd.Stop();
        Break(_ => true);
        await World.SleepAsync(outage);
        Etcd.Restore(snapshot.Database, snapshot.Origin, bump, hasNewToken);
    }
}
