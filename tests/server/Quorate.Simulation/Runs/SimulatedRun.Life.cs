using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Simulation.Clients;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Simulation.Runs;

/// <summary>
/// A fixed scenario in which one member performs every kind of disk operation: a first start, writes, a compaction, sending and
/// receiving a snapshot, recovery from a corrupt database, a defragmentation, a restart and a power loss. No disk errors are
/// injected on the other machines.
/// </summary>
internal sealed partial class SimulatedRun
{
    private const int WritesAtOnce = 12;

    private static readonly TimeSpan s_step = TimeSpan.FromSeconds(60);

    private static readonly Settings s_life = new()
    {
        Machines = 3,
        PreVote = true,
        MixedPreVote = false,
        SnapshotCount = 10,
        CatchUpEntries = 1,
        Window = 512,
        StrictReconfiguration = true,
        Clients = 1,
        Keys = 5,
        ElectionTimeout = TimeSpan.FromSeconds(1),
        Duration = TimeSpan.Zero,
        FaultInterval = TimeSpan.FromHours(1),
        ClockDrift = 0,
        UsesAuth = false,
        Faults = new HashSet<FaultKind>(),
    };

    /// <summary>The machine whose file system calls are counted and made to fail.</summary>
    public Machine Subject => _cluster.Machines[0];

    private void Live()
    {
        var client = new KeyClient(_cluster, 1, new Random(1));
        Write(client);
        Ask(member => member.ProposeAsync(new InternalRaftRequest
        {
            Compaction =
            new CompactionRequest { Revision = Compact(member) }
        },
            CancellationToken.None).AsTask());

        // The machine under test (Subject) becomes the leader and sends a snapshot. Then it receives one as a follower.
        Lead(Subject);
        MissWrites(_cluster.Machines[1], client);
        Lead(_cluster.Machines[1]);
        MissWrites(Subject, client);

        Subject.Crash(CrashLoss.None);
        Subject.LoseDatabase();
        Subject.StartIfDown();
        Write(client);
        if (Subject.IsServing)
        {
            Task defragmentation = Subject.Member!.DefragmentAsync(CancellationToken.None);
            _cluster.RunUntil(() => defragmentation.IsCompleted || !Subject.IsServing, s_step);
            _ = defragmentation.Exception;
        }

        foreach (CrashLoss loss in (CrashLoss[])[CrashLoss.None, CrashLoss.All])
        {
            Subject.Crash(loss);
            Subject.StartIfDown();
            Write(client);
        }
    }

    private long Compact(Member member) => _cluster.Compacted = Math.Max(_cluster.Compacted, member.Keyspace.Revision - 3);

    /// <summary>Checks that the healthy majority accepts writes, whatever happens to the machine under test.</summary>
    private void Write(KeyClient client)
    {
        for (int count = 0; count < WritesAtOnce; count++)
        {
            long before = _cluster.Answered;
            Truth.Expect(_cluster.RunUntil(() =>
            {
                if (_cluster.Machines.FirstOrDefault(machine => machine.IsServing && machine.Member!.IsLeader) is { } leader)
                {
                    Task call = client.WriteAsync(leader.Member!);
                    _cluster.RunUntil(() => call.IsCompleted, s_step);
                }

                return _cluster.Answered > before;
            }, s_step), "a healthy majority takes no write");
        }
    }

    /// <summary>Keeps a machine down until it needs a snapshot to catch up.</summary>
    private void MissWrites(Machine machine, KeyClient client)
    {
        machine.StaysDown = true;
        machine.Crash(CrashLoss.None);
        Write(client);

        // These four puts exceed the memory limit of the leader's Raft log. The leader therefore compacts entries that the
        // stopped machine still needs.
        for (int count = 0; count < 4; count++)
        {
            string text = $"{machine.Number}/{count}".PadRight((int)Settings.EntryBytes / 3);
            var put = new PutRequest { Key = ByteString.CopyFromUtf8("ballast"), Value = ByteString.CopyFromUtf8(text) };
            Ask(member => member.ProposeAsync(new InternalRaftRequest { Put = put }, CancellationToken.None).AsTask());
        }

        machine.StaysDown = false;
        machine.StartIfDown();
        _cluster.RunUntil(() => machine.IsServing && machine.Member!.Keyspace.Revision == _cluster.Truth.Last, s_step);
    }

    private void Lead(Machine machine)
    {
        _cluster.RunUntil(() => machine.IsServing, s_step);
        if (machine is { IsServing: true, Member.IsLeader: false })
        {
            Ask(member => member.MoveLeaderAsync(machine.Id!.Value, CancellationToken.None));
        }
    }

    /// <summary>Sends a request to the leader and ignores any failure.</summary>
    private void Ask(Func<Member, Task> request)
    {
        if (_cluster.Machines.FirstOrDefault(machine => machine.IsServing && machine.Member!.IsLeader)?.Member is { } leader)
        {
            Task task = request(leader);
            _cluster.RunUntil(() => task.IsCompleted, TimeSpan.FromSeconds(10));
            _ = task.Exception;
        }
    }
}
