using Quorate.Mvcc;
using Quorate.Simulation.Clients;
using Quorate.Simulation.Cluster;
using Quorate.Storage.Bolt;

namespace Quorate.Simulation.Runs;

internal sealed partial class SimulatedRun
{
    /// <summary>
    /// Restores a snapshot into a new cluster. That cluster must have the same keys and revisions as the original cluster, and
    /// must accept writes (spec 05 §13.3).
    /// </summary>
    private void CheckRestore()
    {
        KeyHash expected;
        using var database = new MemoryStream();
        do
        {
            // An expiring lease can change the revision while the snapshot is being taken. In that case, take another snapshot.
            Machine source = Leader();
            expected = source.Member!.Keyspace.HashKv(0);
            Task<BoltReadTransaction> taking = source.Member.SnapshotAsync(CancellationToken.None);
            Truth.Expect(_cluster.RunUntil(() => taking.IsCompleted, s_convergenceTimeout), "nobody makes a snapshot");
            database.SetLength(0);
            using BoltReadTransaction snapshot = taking.Result;
            snapshot.CopyTo(part => database.Write(part));
        }
        while (Leader().Member!.Keyspace.Revision != expected.Revision);

        // No member imitates Go etcd here, because only a lineage reveals the mistakes below.
        var restored =
            new ClusterOfMachines(_cluster.Settings with { ComparesKeys = false }, new Random(_random.Next()), trace: null);
        for (int count = _random.Next(2) == 0 ? 1 : 3; count > 0; count--)
        {
            restored.AddMachine();
        }

        restored.Truth.ContinueFrom(expected.Revision);
        Machine[] right = [.. restored.Machines.Take(restored.Machines.Count == 3 && _random.Next(2) == 0 ? 2 : 3)];
        foreach (Machine machine in right)
        {
            machine.StartFromSnapshot(database.ToArray(), restored.Machines);
        }

        // Sometimes imitate an operator's mistake: one of three members is not restored, or is restored with a revision bump.
        Machine? wrong = restored.Machines.Except(right).SingleOrDefault();
        if (_random.Next(2) == 0)
        {
            wrong?.StartFromSnapshot(database.ToArray(), restored.Machines, bump: 1000);
        }
        else
        {
            wrong?.MayBeMisplaced = true;
            wrong?.StartNewCluster(restored.Machines);
        }

        try
        {
            Truth.Expect(restored.RunUntil(() => right.All(machine => machine.IsServing), s_convergenceTimeout),
                "a restored cluster does not come to serve");
            Truth.Expect(right.All(machine => machine.Member!.Keyspace.Revision == expected.Revision),
                $"a restored cluster is at {string.Join(", ", right.Select(machine => machine.Member!.Keyspace.Revision))}, "
                + $"its origin at {expected}");
            KeyHash[] hashes = [.. right.Select(machine => machine.Member!.Keyspace.HashKv(expected.Revision))];
            Truth.Expect(hashes.All(hash => (hash.Hash, hash.CompactRevision) == (expected.Hash, expected.CompactRevision)),
                $"a restored cluster has {string.Join(", ", hashes)} where {expected} was");
            _ = new KeyClient(restored, 1, new Random(_random.Next())).WriteAsync(restored.Machines[0].Member!);
            Truth.Expect(restored.RunUntil(() => restored.Answered > 0, s_convergenceTimeout),
                "a restored cluster takes no write");
            Truth.Expect(wrong is null || !restored.RunUntil(() => wrong.IsServing, TimeSpan.FromSeconds(5)),
                "a member with other data serves in a restored cluster");
        }
        finally
        {
            restored.HasEnded = true;
            foreach (Machine machine in restored.Machines)
            {
                machine.Crash(Disks.CrashLoss.None);
            }
        }
    }
}
