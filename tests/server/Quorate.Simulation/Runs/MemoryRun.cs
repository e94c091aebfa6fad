using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Simulation.Clients;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;

namespace Quorate.Simulation.Runs;

/// <summary>
/// Fills a cluster whose members have unequal and changing memory. After each step, writes must work if a quorum has room, and be
/// refused if none has. The alarm must not flap.
/// </summary>
/// <remarks>
/// The members' own counts are under test, so room is judged without them. A key takes at most what the manual says, and at least
/// its random bytes. Between these bounds, either outcome is right.
/// </remarks>
internal sealed class MemoryRun(ClusterOfMachines cluster, Random random)
{
    private const long AmpleHeap = 1 << 30;
    private const int Steps = 10;
    private const int KeysPerWrite = 10;

    private readonly Caller _caller = new(cluster, random);
    private readonly int _keyLength = random.Next(2) == 0 ? 20 : 400;
    private int _keys;

    private Machine[] Running => [.. cluster.Machines.Where(machine => machine.IsServing)];

    private int Quorum => (cluster.Machines.Count / 2) + 1;

    private bool HasAlarm => Running.MaxBy(machine => machine.Member!.AppliedIndex)!.Member!.Alarms.Count > 0;

    /// <summary>Small heaps hold 64, 128 or 256 KiB of data.</summary>
    public long DrawHeap() => random.Next(3) == 0 ? AmpleHeap : (768 << 10) << random.Next(3);

    public void Run()
    {
        Settle();
        for (int step = 0; step < Steps; step++)
        {
            Machine[] expected = TakeStep();
            Settle();
            Truth.Expect(Running.Length >= Quorum, "so many members have stopped that no quorum is left");
            Truth.Expect(expected.All(machine => machine.IsServing || !HasRoom(machine)), "a member with room has stopped");
            bool hasAlarm = HasAlarm;
            Truth.Expect(!cluster.RunUntil(() => HasAlarm != hasAlarm, TimeSpan.FromSeconds(3)), "the alarm flaps");
            Array.ForEach(Running, machine => Write(machine, keys: 1, isSettled: true));
        }

        foreach (Machine machine in cluster.Machines)
        {
            machine.Heap = AmpleHeap;
            machine.StartIfDown();
        }
    }

    private static long LimitOf(Machine machine) => new Fairness.HeapPlan(() => machine.Heap!.Value).DataLimit;

    private bool HasRoom(Machine machine) => _keys * (_keyLength + 60) < 0.9 * LimitOf(machine);

    private bool IsFull(Machine machine) => _keys * _keyLength > LimitOf(machine);

    private void Settle() => cluster.Run(TimeSpan.FromSeconds(6) + (6 * cluster.Settings.ElectionTimeout));

    /// <summary>Returns the machines that run afterwards, unless they lack memory.</summary>
    private Machine[] TakeStep()
    {
        Machine chosen = cluster.Machines[random.Next(cluster.Machines.Count)];
        Machine[] before = Running;
        switch (random.Next(8))
        {
            case 0 or 1:
                chosen.Heap = DrawHeap();
                cluster.Trace.Mark(chosen.Number, $"may hold {LimitOf(chosen)} bytes");
                return before;
            case 2 when chosen.IsUp && before.Length > Quorum:
                chosen.Crash(CrashLoss.None);
                return Running;
            case 2 or 3:
                chosen.Crash(CrashLoss.None);
                chosen.Heap = DrawHeap();
                cluster.Trace.Mark(chosen.Number, $"may hold {LimitOf(chosen)} bytes");
                chosen.StartIfDown();
                return [.. before, chosen];
            case 4:
                var all = new DeleteRangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };
                Call(before[0], new() { DeleteRange = all });
                Call(before[0], new() { Compaction = new() { Revision = before[0].Member!.Keyspace.Revision } });
                _keys = 0;
                return before;
            default:
                Machine largest = before.MaxBy(LimitOf)!;
                for (int left = random.Next(80); left > 0 && Write(largest, KeysPerWrite, isSettled: false); left--)
                {
                    cluster.Run(TimeSpan.FromMilliseconds(50));
                }

                return before;
        }
    }

    private bool Write(Machine machine, int keys, bool isSettled)
    {
        var txn = new TxnRequest();
        for (int key = 0; key < keys; key++)
        {
            byte[] name = new byte[_keyLength];
            random.NextBytes(name);
            txn.Success.Add(new RequestOp { RequestPut = new() { Key = ByteString.CopyFrom(name) } });
        }

        (int withRoom, int notFull) = (Running.Count(HasRoom), Running.Count(each => !IsFull(each)));
        Exception? error = Call(machine, new() { Txn = txn });
        bool isRefused = error is EtcdException { Kind: EtcdErrorKind.NoSpace };
        Truth.Expect(!isRefused || withRoom < Quorum, $"machine {machine.Number} refuses {_keys} keys, which fit on a quorum");
        Truth.Expect(!isSettled || notFull >= Quorum || (isRefused && HasAlarm),
            $"no quorum holds {_keys} keys, but machine {machine.Number} has no alarm or takes more");
        _keys = (int)machine.Member!.Keyspace.KeyCount;
        return error is null;
    }

    private Exception? Call(Machine machine, InternalRaftRequest request)
    {
        Task call = _caller.Propose<IMessage>(machine.Member!, request);
        machine.Do(() => { });
        cluster.RunUntil(() => call.IsCompleted, 2 * Caller.CallTimeout);
        return call.IsCanceled ? new TimeoutException() : call.Exception?.InnerException;
    }
}
