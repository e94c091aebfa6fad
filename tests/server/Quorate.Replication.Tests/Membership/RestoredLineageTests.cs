using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Protocol.KeyValues;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Simulation.Disks;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Replication.Tests.Membership;

/// <summary>
/// A lineage id tells apart clusters that have the same cluster id but different data. Two restored members must get the same
/// lineage id if, and only if, their snapshots hold the same state and they were restored with the same options.
/// </summary>
public sealed class RestoredLineageTests
{
    private const string Snapshots = "/data/member/snap";

    [Fact]
    public void Members_restored_from_different_snapshot_files_with_the_same_data_count_as_one_cluster()
    {
        Lineage lineage = Restore(WithOldRevisions);
        Assert.Equal(LineageOrigin.Restored, lineage.Origin);
        Assert.Equal(lineage, Restore(Compacted, own: 2));
        Assert.Equal(lineage, Restore(backend =>
        {
            WithOldRevisions(backend);
            backend.SetConsistentIndex(99, 4);
            PutLease(backend, 1, remaining: 3);
        }));
    }

    /// <summary>The hosts of one restore may run different releases.</summary>
    [Fact]
    public void A_restore_gives_the_lineage_that_earlier_releases_give() =>
        Assert.Equal(0xe90ad48ab3eb089eUL, Restore(WithOldRevisions).Source);

    [Fact]
    public void Members_restored_with_different_snapshot_data_or_restore_flags_count_as_different_clusters()
    {
        Action<Backend>[] changes =
        [
            _ => { },
            backend => Put(backend, 6, "a", "a value"),
            backend => Put(backend, 6, "a", "another value"),
            backend => Put(backend, 6, "c", "a value"),
            backend => backend.Put(Buckets.Meta, MetaKeys.FinishedCompaction, RevisionKey.Encode(9, 0, false)),
            backend => PutLease(backend, 2, remaining: 0),
            backend => backend.Put(Buckets.AuthUsers, [1], [1]),
            backend => backend.Put(Buckets.AuthUsers, [1], [2]),
            backend => backend.Put(Buckets.AuthRoles, [1], [1]),
            backend => backend.Put(Buckets.Auth, [.. "authEnabled"u8], [1]),
        ];
        Lineage[] lineages =
        [
            .. changes.Select(change => Restore(backend =>
            {
                WithOldRevisions(backend);
                change(backend);
            })),
            Restore(WithOldRevisions, bump: 10),
            Restore(WithOldRevisions, bump: 11),
            Restore(WithOldRevisions, members: 3),
        ];
        Assert.Distinct(lineages);
    }

    [Fact]
    public void The_hash_of_a_restored_database_does_not_depend_on_how_many_keys_are_hashed_at_a_time()
    {
        using Backend backend = Backend.Open(Mount(), $"{Snapshots}/db");
        for (int revision = 2; revision < 200; revision++)
        {
            Put(backend, revision, $"{revision % 70}".PadLeft(150), $"{revision}");
        }

        backend.Commit();
        Assert.Equal(StateDigest.Of(backend, []), StateDigest.Of(backend, [], keysInPass: 4));
    }

    private static void WithOldRevisions(Backend backend)
    {
        Put(backend, 2, "a", "old");
        Put(backend, 3, "b", "deleted");
        Put(backend, 4, "a", "new");
        backend.PutRow(5, 0, isTombstone: true, new KeyValue { Key = ByteString.CopyFromUtf8("b") }.ToByteArray());
        PutLease(backend, 1, remaining: 0);
    }

    private static void Compacted(Backend backend)
    {
        Put(backend, 4, "a", "new");
        backend.Put(Buckets.Meta, MetaKeys.FinishedCompaction, RevisionKey.Encode(5, 0, false));
        PutLease(backend, 1, remaining: 0);
    }

    private static void Put(Backend backend, long revision, string key, string value) => backend.PutRow(revision, 0, false,
        new KeyValue
        {
            Key = ByteString.CopyFromUtf8(key),
            Value = ByteString.CopyFromUtf8(value),
            ModRevision = revision,
        }.ToByteArray());

    private static void PutLease(Backend backend, long id, long remaining) =>
        backend.Put(Buckets.Lease, MetaKeys.Encode((ulong)id), new Protocol.Leases.Lease
        {
            ID = id,
            TTL = 60,
            RemainingTTL = remaining,
        }.ToByteArray());

    private static IFileSystem Mount()
    {
        IFileSystem files = new SimulatedDisk(1).Mount();
        files.CreateDurableDirectory(Snapshots);
        return files;
    }

    private static Lineage Restore(Action<Backend> fill, ulong own = 1, long bump = 0, int members = 2)
    {
        IFileSystem files = Mount();
        using (Backend backend = Backend.Open(files, $"{Snapshots}/db"))
        {
            fill(backend);
            backend.Commit();
        }

        RestoredMember.Write(files, Snapshots, "/data/member/wal", own,
            Enumerable.Range(1, members).Select(id => new ClusterMember((ulong)id, [$"http://m{id}:2380"], $"m{id}", [], false)),
            bump, (_, _) => { });
        return new LineageFile(files, "/data/member").Read()!;
    }
}
