using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Replication;
using Quorate.Simulation.Cluster;
using Quorate.Simulation.Disks;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;

namespace Quorate.Simulation.Clients;

/// <summary>
/// Takes a snapshot of a member's database as a client does, and reads it slowly while writes continue. Checks that the snapshot
/// is intact and contains the keys and values that existed at its revision.
/// </summary>
internal static class SnapshotReader
{
    public static async Task ReadAsync(ClusterOfMachines cluster, Machine machine, TimeSpan slowly,
        CancellationToken cancellation)
    {
        int incarnation = machine.Incarnation;
        using BoltReadTransaction snapshot = await machine.Member!.SnapshotAsync(cancellation);
        await cluster.Clock.PauseAsync(slowly, cancellation);
        if (machine.Incarnation != incarnation)
        {
            // The member has crashed in the meantime, so its snapshot can no longer be read.
            return;
        }

        SimulatedFileSystem files = new SimulatedDisk(0).Mount();
        using (IFile copy = files.Open("/db", OpenMode.Create))
        {
            long offset = 0;
            snapshot.CopyTo(bytes =>
            {
                copy.Write(offset, bytes);
                offset += bytes.Length;
            });
        }

        using Backend backend = Backend.Open(files, "/db", new BoltOptions { InitialMapSize = 1 << 20 });
        using (BoltReadTransaction state = backend.BeginCopy())
        {
            IReadOnlyList<string> faults = BoltCheck.Run(state);
            Truth.Expect(faults.Count == 0, $"a snapshot is damaged: {faults.FirstOrDefault()}");
        }

        var keyspace = new Keyspace(backend, new Lessor(backend, cluster.Clock, 1));
        using RangeResult all = keyspace.Range(new RangeRequest
        {
            Key = Google.Protobuf.ByteString.CopyFrom(0),
            RangeEnd = Google.Protobuf.ByteString.CopyFrom(0),
        });
        var found = all.ToResponse().Kvs.ToDictionary(pair => pair.Key.ToStringUtf8(), pair => pair.Value.ToStringUtf8());
        Dictionary<string, string> expected = cluster.Truth.StateAt(keyspace.Revision);
        Truth.Expect(found.Count == expected.Count && found.All(pair => expected.GetValueOrDefault(pair.Key) == pair.Value),
            $"a snapshot of revision {keyspace.Revision} holds {found.Count} keys "
            + $"that are not the {expected.Count} of the history");
    }
}
