using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Simulation.Disks;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Mvcc.Tests;

/// <summary>
/// The key index file is a saved copy of the key index, so that startup need not read all database rows. Tests when a store uses
/// the file, and that the loaded index equals an index rebuilt from all rows.
/// </summary>
public sealed class StoredIndexFileTests
{
    private const string Database = "/data/db";
    private const string Index = "/data/index";

    [Fact]
    public void The_key_index_loaded_at_startup_matches_the_database_after_a_crash_at_any_disk_operation()
    {
        SimulatedDisk disk = NewDisk();
        var random = new Random(3);
        int crashes = 0, quick = 0;
        bool isChecking = false;
        disk.Operating = operation =>
        {
            if (isChecking)
            {
                return;
            }

            isChecking = true;
            foreach (CrashLoss loss in Enum.GetValues<CrashLoss>())
            {
                SimulatedDisk copy = disk.Copy(crashes++);
                copy.Crash(loss);
                using (var store = new TestStore(copy.Mount(), Database, Index))
                {
                    quick += store.Backend.HasUncheckedPages ? 1 : 0;
                    AssertIndexMatchesRows(store, $"{loss} before {operation}");
                }

                copy.Discard();
            }

            isChecking = false;
        };
        using (var store = new TestStore(disk.Mount(), Database, Index))
        {
            for (int round = 0; round < 8; round++)
            {
                Change(store, random);
                store.Keyspace.BeginStoringIndex();
                Change(store, random);
                while (store.Backend.ContinueStoringIndex())
                {
                    Change(store, random);
                }

                Change(store, random);
                store.Backend.Commit();
            }
        }

        Assert.True(crashes > 200, $"only {crashes} crashes");
        Assert.True(quick > crashes / 2, $"only {quick} of {crashes} starts used the stored index");
    }

    [Theory]
    [InlineData(2, false)]
    [InlineData(8, true)]
    public void A_large_key_index_file_is_written_only_if_enough_disk_space_remains_free_afterwards(
        long spareMebibytes, bool isStored)
    {
        SimulatedDisk disk = NewDisk();
        using (var store = new TestStore(disk.Mount(), Database, Index))
        {
            for (int key = 0; key < 50; key++)
            {
                store.Put($"{key}".PadRight(100_000), "");
            }

            store.Backend.Commit();
            disk.Capacity = disk.Used + ((256 + spareMebibytes) << 20);
            store.Keyspace.StoreIndex(1);
        }

        AssertStarts(disk, isQuick: isStored);
    }

    [Fact]
    public void Startup_ignores_a_key_index_file_with_a_changed_or_missing_byte()
    {
        SimulatedDisk disk = NewDisk();
        long length = Fill(disk);
        var random = new Random(7);
        for (int change = 0; change < 300; change++)
        {
            SimulatedDisk copy = disk.Copy(change);
            if (change % 10 == 0)
            {
                using IFile file = copy.Mount().Open($"{Index}.1", OpenMode.ReadWrite);
                file.SetLength(random.NextInt64(length));
            }
            else
            {
                Assert.True(copy.FlipBit($"{Index}.1", change < 80 ? change : random.NextInt64(length), random.Next(8)));
            }

            AssertStarts(copy, isQuick: false);
            copy.Discard();
        }

        AssertStarts(disk, isQuick: true);
    }

    [Fact]
    public void Startup_ignores_a_key_index_file_that_does_not_belong_to_the_current_database_file()
    {
        SimulatedDisk disk = NewDisk();
        Fill(disk);
        SimulatedDisk earlier = disk.Copy(1), written = disk.Copy(2), copied = disk.Copy(3);

        // Case 1: an older database is combined with a newer key index file.
        using (var store = new TestStore(disk.Mount(), Database, Index))
        {
            store.Put("other", "of another history");
            store.Keyspace.BeginStoringIndex();
            AssertIndexMatchesRows(store, "later");
            store.Keyspace.StoreIndex(1);
        }

        Assert.True(Backend.DeleteStoredIndex(earlier.Mount(), Index));
        Copy(disk, $"{Index}.0", earlier, $"{Index}.0");
        AssertStarts(earlier, isQuick: false);

        // Case 2: another program, such as Go etcd, commits to the database. Unlike Quorate, it does not record the id of the key
        // index file in its commit.
        using (BoltDatabase database = BoltDatabase.Open(written.Mount(), Database))
        using (BoltWriteTransaction transaction = database.BeginWrite())
        {
            transaction.Bucket(Buckets.Key).Delete(RevisionKey.Encode(2, 0, false));
            transaction.Commit();
        }

        AssertStarts(written, isQuick: false);

        // Case 3: the database file is replaced by a snapshot of itself. A snapshot omits the id of the key index file.
        using (var store = new TestStore(copied.Mount(), Database, Index))
        {
            store.CopyTo("/data/copy");
        }

        copied.Mount().Move("/data/copy", Database);
        AssertStarts(copied, isQuick: false);
        AssertStarts(disk, isQuick: true);
    }

    [Fact]
    public void The_MVCC_store_detects_every_corrupt_database_page_even_if_it_loaded_the_key_index_from_a_file()
    {
        SimulatedDisk disk = NewDisk();
        Fill(disk);
        long pages, used;
        using (BoltDatabase database = BoltDatabase.Open(disk.Mount(), Database))
        {
            pages = database.Size / database.PageSize;
            used = (database.SizeInUse / database.PageSize) - 2;
        }

        int found = 0;
        for (int page = 2; page < pages; page++)
        {
            SimulatedDisk copy = disk.Copy(page);
            copy.FlipBit(Database, (page * 4096) + 100, 3);
            try
            {
                using var store = new TestStore(copy.Mount(), Database, Index);
                while (store.Backend.HasUncheckedPages)
                {
                    store.Backend.CheckPages(3);
                }

                AssertIndexMatchesRows(store, $"page {page}");
            }
            catch (BoltException)
            {
                found++;
            }

            copy.Discard();
        }

        Assert.Equal(used, found);
    }

    [Fact]
    public void The_first_commit_after_startup_does_not_delete_a_key_index_file_that_is_being_written()
    {
        SimulatedDisk disk = NewDisk();
        Fill(disk);
        using (var store = new TestStore(disk.Mount(), Database, Index))
        {
            store.Put("key", "value");
            store.Keyspace.BeginStoringIndex();
            Assert.True(store.Backend.Freeze());
            while (store.Backend.ContinueStoringIndex())
            {
            }

            // This commit was prepared before the new key index file was complete. It must not delete that file.
            store.Backend.CommitFrozen();
            store.Backend.Commit();
        }

        AssertStarts(disk, isQuick: true);
    }

    private static SimulatedDisk NewDisk()
    {
        var disk = new SimulatedDisk(1);
        SimulatedFileSystem files = disk.Mount();
        files.CreateDirectory("/data");
        files.SyncDirectory("/");
        Backend.Open(files, Database).Dispose();
        return disk;
    }

    /// <summary>Creates a store with a key index file, and returns the size of that file.</summary>
    private static long Fill(SimulatedDisk disk)
    {
        var random = new Random(9);
        SimulatedFileSystem files = disk.Mount();
        using (var store = new TestStore(files, Database, Index))
        {
            for (int round = 0; round < 40; round++)
            {
                Change(store, random);
            }

            store.Backend.Commit();
            store.Keyspace.StoreIndex(1);
        }

        using IFile file = files.Open($"{Index}.1", OpenMode.Read);
        return file.Length;
    }

    private static void Change(TestStore store, Random random)
    {
        long lease = random.Next(1, 5);
        if (!store.Leases.Exists(lease))
        {
            store.Leases.Grant(lease, 100);
        }

        for (int change = 0; change < 10; change++)
        {
            string key = $"key{random.Next(60)}";
            if (random.Next(3) == 0)
            {
                store.Keyspace.DeleteRange(new DeleteRangeRequest { Key = TestStore.Bytes(key) });
            }
            else
            {
                store.Put(key, new string('v', random.Next(300)), random.Next(3) == 0 ? lease : 0);
            }
        }

        switch (random.Next(6))
        {
            case 0:
                store.Keyspace.DeleteKeys(store.Leases.Revoke(lease));
                break;
            case 1 when store.Keyspace.Revision > store.Keyspace.CompactedRevision + 1:
                store.Compact(random.NextInt64(Math.Max(1, store.Keyspace.CompactedRevision + 1), store.Keyspace.Revision + 1));
                break;
            case 2:
                store.Backend.Commit();
                break;
            case 3:
                store.Backend.Defragment();
                break;
        }
    }

    private static void AssertStarts(SimulatedDisk disk, bool isQuick)
    {
        using var store = new TestStore(disk.Mount(), Database, Index);
        Assert.Equal(isQuick, store.Backend.HasUncheckedPages);
        AssertIndexMatchesRows(store, "");
    }

    private static void AssertIndexMatchesRows(TestStore store, string name)
    {
        // Build the expected index with a second Keyspace on the same backend. Only the first Keyspace loads the key index
        // file, so the second one reads all database rows.
        var leases = new Leasing.Lessor(store.Backend, TimeProvider.System, 1);
        string expected = IndexText.Of(new Keyspace(store.Backend, leases), leases);
        string found = IndexText.Of(store.Keyspace, store.Leases);
        Assert.True(expected == found, $"{name}: expected\n{expected}\nfound\n{found}");
    }

    private static void Copy(SimulatedDisk from, string path, SimulatedDisk to, string target)
    {
        using IFile source = from.Mount().Open(path, OpenMode.Read), file = to.Mount().Open(target, OpenMode.Create);
        byte[] content = new byte[source.Length];
        source.Read(0, content);
        file.Write(0, content);
        file.Sync();
    }
}
