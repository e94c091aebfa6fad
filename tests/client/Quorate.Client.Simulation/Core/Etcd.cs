using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;
using Quorate.Tests.Aging;

namespace Quorate.Client.Simulation.Core;

/// <summary>
/// The simulated etcd cluster, built from the server simulator's members. Restoring a snapshot replaces all members and starts a
/// new history of key changes.
/// </summary>
internal sealed class Etcd
{
    private readonly World _world;
    private readonly Plan _plan;
    private readonly List<History> _histories = [];

    public Etcd(World world, Plan plan)
    {
        (_world, _plan) = (world, plan);
        Cluster = NewCluster();
    }

    /// <summary>Raised when a key is deleted. The argument is the last key-value pair of that key.</summary>
    public event Action<KeyValue>? Deleted;

    public ClusterOfMachines Cluster { get; private set; }

    public IReadOnlyList<Machine> Machines => Cluster.Machines;

    public bool HasGoWatches => _plan.HasGoWatches;

    public History History => _histories[^1];

    /// <summary>
    /// All recorded key changes. The first item covers the original cluster, and each snapshot restore adds a new item.
    /// </summary>
    public IReadOnlyList<History> Histories => _histories;

    /// <summary>
    /// The number of snapshot restores that used a new --initial-cluster-token. This number is added to the cluster id in
    /// response headers, so that clients see a new cluster id after each such restore.
    /// </summary>
    public ulong NewTokens { get; private set; }

    /// <summary>The number of snapshot restores that lowered the cluster's revision.</summary>
    public int Rewinds { get; private set; }

    /// <summary>
    /// Cancelled when a snapshot is restored without a revision bump and without a new cluster id. Watches cannot detect such a
    /// restore, so they must be restarted.
    /// </summary>
    public CancellationTokenSource HiddenRestore { get; private set; } = new();

    /// <summary>The keys that an operator has tried to delete, with their creation revisions.</summary>
    public HashSet<(string Key, long Created)> DeletedByOperator { get; } = [];

    /// <summary>The leases that an operator has tried to revoke.</summary>
    public HashSet<long> RevokedByOperator { get; } = [];

    public bool IsServing => Machines.All(machine => machine.IsServing && machine.Member!.LeaderId != 0);

    public bool IsOperatorsDoing(KeyValue deleted) => RevokedByOperator.Contains(deleted.Lease)
        || DeletedByOperator.Contains((deleted.Key.ToStringUtf8(), deleted.CreateRevision));

    /// <summary>
    /// In most seeds, gives machines that have never run the data of a cluster with a past. Returns whether it has done so.
    /// </summary>
    /// <param name="nameOf">Returns the name with which a machine will start.</param>
    public bool MaybeAge(IReadOnlyList<Machine> machines, Func<Machine, string> nameOf)
    {
        if (Past.Draw(_world.NewRandom()) is not { } past)
        {
            return false;
        }

        History.BeginAt(past.Revision, Cluster.Age(past, machines, nameOf));
        return true;
    }

    /// <summary>Starts the first machines, using --initial-cluster.</summary>
    public void Start(int count)
    {
        Machine[] founders = [.. Machines.Take(count)];
        MaybeAge(founders, machine => machine.Name);
        foreach (Machine machine in founders)
        {
            machine.StartNewCluster(founders);
        }
    }

    public void Stop()
    {
        Cluster.HasEnded = true;
        foreach (Machine machine in Machines)
        {
            machine.Crash(CrashLoss.None);
        }
    }

    /// <summary>Starts new members from a snapshot. The caller must have stopped the old members.</summary>
    /// <param name="origin">The history in which the snapshot was taken.</param>
    /// <param name="bump">The value of --bump-revision. If not 0, all earlier revisions are also marked as compacted.</param>
    public void Restore(byte[] database, History origin, long bump, bool hasNewToken)
    {
        Cluster = NewCluster();
        NewTokens += hasNewToken ? 1UL : 0;
        Rewinds += bump == 0 ? 1 : 0;
        foreach (Machine machine in Machines)
        {
            machine.StartFromSnapshot(database, Machines, bump);
        }

        Machines[0].Do(() =>
        {
            var all = new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };
            using Mvcc.RangeResult state = Machines[0].Member!.Keyspace.Range(all);
            Cluster.Truth.ContinueFrom(state.Revision);
            History.BeginAt(state.Revision, state.ToResponse().Kvs);
            if (bump == 0)
            {
                History.Inherit(origin);
            }
        });
        if (bump == 0 && !hasNewToken)
        {
            CancellationTokenSource hidden = HiddenRestore;
            HiddenRestore = new CancellationTokenSource();
            hidden.Cancel();
        }
    }

    private ClusterOfMachines NewCluster()
    {
        var settings = new Settings
        {
            Machines = _plan.Members,
            PreVote = true,
            MixedPreVote = false,
            SnapshotCount = _plan.SnapshotCount,
            CatchUpEntries = _plan.SnapshotCount / 10,
            Window = 512,
            StrictReconfiguration = true,
            Clients = 0,
            Keys = 0,
            ElectionTimeout = TimeSpan.FromSeconds(1),
            Duration = _plan.Duration,
            FaultInterval = _plan.FaultInterval,
            ClockDrift = 0,
            UsesAuth = false,
            Faults = new HashSet<FaultKind>(),
        };
        var cluster = new ClusterOfMachines(settings, _world.NewRandom(), _world.Lines, scheduler: _world.Scheduler);
        for (int member = 0; member < _plan.Members; member++)
        {
            cluster.AddMachine();
        }

        var history = new History();
        history.Deleted += pair => Deleted?.Invoke(pair);
        _histories.Add(history);
        cluster.Truth.Advanced += (revision, changes) =>
        {
            _world.Write("etcd", $"revision {revision}: {string.Join(", ", changes.Select(change =>
                $"{(change.IsDelete ? "delete" : "put")} {ByteString.CopyFrom(change.Key).ToStringUtf8()}"))}");
            history.Add(revision, changes);
        };
        return cluster;
    }
}
