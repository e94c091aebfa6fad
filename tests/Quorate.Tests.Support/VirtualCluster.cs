using System.Text;
using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Protocol;
using Quorate.Raft.Messages;

namespace Quorate.Tests.Support;

/// <summary>A cluster with simulated disks, network and time. All members run on the test's thread.</summary>
internal sealed class VirtualCluster
{
    private static readonly TimeSpan s_step = TimeSpan.FromMilliseconds(10);

    private readonly Queue<Action> _deliveries = new();

    public VirtualCluster(params string[] names)
    {
        foreach (string name in names)
        {
            Machines.Add(new VirtualMember(this, name, Machines.Count + 1));
        }

        InitialCluster = [.. Machines.Select(machine => (machine.Name, (IReadOnlyList<string>)[machine.PeerUrl]))];
    }

    public FakeTimeProvider Time { get; } = new(new DateTimeOffset(2020, 1, 1, 0, 0, 0, TimeSpan.Zero));

    public List<VirtualMember> Machines { get; } = [];

    public IReadOnlyList<(string Name, IReadOnlyList<string> PeerUrls)> InitialCluster { get; set; }

    public VirtualMember this[int index] => Machines[index];

    /// <summary>Returns true for Raft messages that the network drops. If the predicate is null, all messages arrive.</summary>
    public Predicate<Message>? Loses { get; set; }

    /// <summary>
    /// Called for each snapshot that a member sends. Returning true makes the transfer hang without ever reporting a result.
    /// </summary>
    public Predicate<Message>? LosesSnapshot { get; set; }

    public IEnumerable<VirtualMember> RunningMachines => Machines.Where(machine => machine.Member is not null);

    public VirtualMember Leader => RunningMachines.Single(machine => machine.Running.IsLeader);

    public static VirtualCluster Started(params string[] names)
    {
        var cluster = new VirtualCluster(names);
        cluster.Machines.ForEach(machine => machine.Start());
        cluster.Until(() => cluster.Machines.TrueForAll(machine => machine.Running.IsReady
            && machine.Running.Cluster.Version is not null));
        return cluster;
    }

    public VirtualMember Find(ulong id) => Machines.FirstOrDefault(machine => machine.Member?.Id == id)!;

    public VirtualMember AddMachine(string name)
    {
        var machine = new VirtualMember(this, name, Machines.Count + 1);
        Machines.Add(machine);
        InitialCluster = [.. InitialCluster, (name, [machine.PeerUrl])];
        return machine;
    }

    public void Carry(VirtualMember from, Message message)
    {
        if (from.IsConnected && from.Knows(message.To) && Loses?.Invoke(message) != true)
        {
            _deliveries.Enqueue(() =>
            {
                if (Find(message.To) is { IsConnected: true } to && !to.Running.IsRemoved(message.From))
                {
                    // As in the real transport, an incoming message makes its sender known to the receiver.
                    to.AddRemote(message.From, []);
                    to.Running.Receive(message);
                }
            });
        }
    }

    public void CarrySnapshot(VirtualMember from, Message message, byte[] database) => _deliveries.Enqueue(() =>
    {
        if (LosesSnapshot?.Invoke(message) == true)
        {
            return;
        }

        bool arrives = from.IsConnected && Find(message.To) is { IsConnected: true };
        try
        {
            if (arrives)
            {
                Find(message.To).Receive(message, database);
            }
        }
        catch (Simulation.Disks.SimulatedCrashException)
        {
            // The receiver crashed while it stored the snapshot.
            arrives = false;
        }

        from.Member?.ReportSnapshot(message.To, failed: !arrives);
    });

    /// <summary>Runs all members and delivers all messages until nothing is left to do, without advancing time.</summary>
    public void Settle()
    {
        bool more = true;
        while (more)
        {
            more = false;
            foreach (VirtualMember machine in RunningMachines.ToArray())
            {
                more |= machine.Member?.Step(machine.MayRun) ?? false;
            }

            for (int count = _deliveries.Count; count > 0; count--)
            {
                _deliveries.Dequeue()();
                more = true;
            }
        }
    }

    public void RunFor(TimeSpan span)
    {
        for (DateTimeOffset end = Time.GetUtcNow() + span; Time.GetUtcNow() < end;)
        {
            Settle();
            Time.Advance(s_step);
        }

        Settle();
    }

    public void Until(Func<bool> condition)
    {
        for (DateTimeOffset end = Time.GetUtcNow() + TimeSpan.FromMinutes(2); !condition(); Time.Advance(s_step))
        {
            Settle();
            if (Time.GetUtcNow() > end)
            {
                Assert.Fail("the condition was not met within two minutes:\n" + string.Join('\n', Machines.SelectMany(machine =>
                    machine.Lines.TakeLast(40).Select(line => $"{machine.Name}: {line}"))));
            }
        }
    }

    public T Wait<T>(Task<T> task)
    {
        Until(() => task.IsCompleted);
        return task.GetAwaiter().GetResult();
    }

    public void Wait(Task task)
    {
        Until(() => task.IsCompleted);
        task.GetAwaiter().GetResult();
    }

    public void Put(VirtualMember machine, string key, string value) => Wait(Propose(machine, key, value));

    public Task<object> Propose(VirtualMember machine, string key, string value, CancellationToken cancellation = default) =>
        machine.Running.ProposeAsync(
            new InternalRaftRequest
            {
                Put = new PutRequest
                {
                    Key = ByteString.CopyFromUtf8(key),
                    Value = ByteString.CopyFromUtf8(value)
                }
            },
            cancellation).AsTask();

    /// <summary>Reads a key from a member with a linearizable read.</summary>
    public string? Get(VirtualMember machine, string key)
    {
        Wait(machine.Running.ReadBarrierAsync(CancellationToken.None).AsTask());
        return Peek(machine, key);
    }

    /// <summary>Reads a key from a member's local state, which may be stale.</summary>
    public static string? Peek(VirtualMember machine, string key)
    {
        using Mvcc.RangeResult result = machine.Running.Keyspace.Range(new RangeRequest { Key = ByteString.CopyFromUtf8(key) });
        return result.ToResponse().Kvs is [{ } pair] ? Encoding.UTF8.GetString(pair.Value.Span) : null;
    }
}
