using System.Buffers.Binary;
using Quorate.Simulation.Disks;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;

namespace Quorate.Storage.Tests.Bolt;

/// <summary>
/// Tests BoltShrinker, which returns the database's free space to the file system in small steps, and the background search that
/// finds the free pages after a restart.
/// </summary>
public sealed class BoltShrinkerTests
{
    private static readonly BoltOptions s_options =
        new() { InitialMapSize = 1 << 28, GrowthStep = 1 << 16, UnsafeNoSync = true, ChecksAllInvariants = true };

    [Fact]
    [NotOnWindows]
    public void Free_space_at_the_end_of_the_database_file_is_truncated_in_small_steps()
    {
        using var directory = new TemporaryDirectory();
        const int GrowthStep = 4 << 20;
        using BoltDatabase database =
            BoltDatabase.Open(LocalFileSystem.Instance, directory["db"], s_options with { GrowthStep = GrowthStep });
        Write(database, bucket => bucket.Put(Key(0), new byte[20 << 20]));
        List<long> lengths = [new FileInfo(directory["db"]).Length];
        Write(database, bucket => bucket.Clear());
        for (var shrinker = new BoltShrinker(database); shrinker.StepThoroughly(256);)
        {
            lengths.Add(new FileInfo(directory["db"]).Length);
        }

        Assert.All(lengths.Zip(lengths.Skip(1)), step => Assert.InRange(step.First - step.Second, -(1 << 20), 1 << 20));
        Assert.InRange(lengths[^1], 0, GrowthStep + (1 << 20));
    }

    [Fact]
    public void The_database_file_is_truncated_on_close_if_the_OS_cannot_truncate_mapped_files()
    {
        SimulatedFileSystem files = new SimulatedDisk(1) { IsLikeWindows = true }.Mount();
        BoltDatabase database = BoltDatabase.Open(files, "/db", s_options);
        Write(database, bucket => bucket.Put(Key(0), [.. Enumerable.Repeat((byte)1, 8 << 20)]));
        Write(database, bucket => bucket.Clear());
        var shrinker = new BoltShrinker(database);
        for (int steps = 0; shrinker.StepThoroughly(256); steps++)
        {
            Assert.InRange(steps, 0, 100);
        }

        using IFile file = files.Open("/db", OpenMode.Read);
        Assert.InRange(file.Length, 8 << 20, 9 << 20);
        database.Dispose();
        Assert.InRange(file.Length, database.Size, 1 << 20);
    }

    [Fact]
    public void A_defragmentation_of_values_that_fill_most_of_a_page_rewrites_only_those_that_have_to_move()
    {
        const int Count = 4000;
        using BoltDatabase database = BoltDatabase.Open(new SimulatedDisk(1).Mount(), "/db", s_options);
        int[] keys = [.. Enumerable.Range(0, Count)];
        Write(database, bucket => Array.ForEach(keys, key => bucket.Put(Key(key), new byte[3000])));
        new Random(1).Shuffle(keys);
        Write(database, bucket => Array.ForEach(keys[..(Count / 2)], key => bucket.Delete(Key(key))));
        int rewritten = 0;
        database.Committing += changes => rewritten += changes.Freed.Count;

        var shrinker = new BoltShrinker(database);
        for (int steps = 0; shrinker.StepThoroughly(512); steps++)
        {
            Assert.InRange(steps, 0, 1000);
        }

        Assert.InRange(database.Size / database.PageSize, Count / 2, (Count / 2) + 100);
        Assert.InRange(rewritten, Count / 5, Count / 3);
    }

    [Theory]
    [InlineData(256, 256)]
    [InlineData(10, 3_000)]
    [InlineData(5_000, 20_000)]
    public void Shrinking_reduces_the_database_file_to_about_the_size_of_its_keys_and_values(int least, int most)
    {
        using var directory = new TemporaryDirectory();
        string path = directory["db"];
        long content = 0;
        using (BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, path, s_options))
        {
            var random = new Random(1);
            int count = 24_000_000 / ((least + most) / 2);
            for (int from = 0; from < count; from += 1000)
            {
                Write(database, bucket =>
                {
                    for (int key = from; key < Math.Min(from + 1000, count); key++)
                    {
                        bucket.Put(Key(key), new byte[random.Next(least, most + 1)]);
                    }
                });
            }

            // Delete three of every four keys throughout the file, as a compaction would.
            for (int from = 0; from < count; from += 1000)
            {
                Write(database, bucket =>
                {
                    for (int key = from; key < Math.Min(from + 1000, count); key++)
                    {
                        if (key % 4 != 0)
                        {
                            bucket.Delete(Key(key));
                        }
                        else
                        {
                            content += bucket.TryGet(Key(key), out ReadOnlySpan<byte> value) ? value.Length + 24 : 0;
                        }
                    }
                });
            }

            long before = database.Size;
            var shrinker = new BoltShrinker(database);
            Assert.True(shrinker.IsWorthwhile());
            int steps = 0;
            while (shrinker.StepThoroughly(256))
            {
                Assert.InRange(++steps, 0, 1000);
            }

            TestContext.Current.TestOutputHelper?.WriteLine($"{before} -> {database.Size}, content {content}, {steps} steps");
            using BoltReadTransaction reader = database.BeginRead();
            Assert.Empty(BoltCheck.Run(reader));
            Assert.False(shrinker.IsWorthwhile());
            Assert.InRange(database.Size, content, (content * 3 / 2) + (1 << 20));
        }

        Assert.InRange(new FileInfo(path).Length, content, (content * 3 / 2) + (2 << 20));
    }

    [Fact]
    public void Shrinking_the_database_file_keeps_the_pages_that_an_open_read_transaction_uses()
    {
        using var directory = new TemporaryDirectory();
        using BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"], s_options);
        Write(database, bucket => Enumerable.Range(0, 20_000).ToList().ForEach(key => bucket.Put(Key(key), new byte[500])));
        BoltReadTransaction old = database.BeginRead();
        Write(database, bucket => Enumerable.Range(1, 19_000).ToList().ForEach(key => bucket.Delete(Key(key))));
        var shrinker = new BoltShrinker(database);
        while (shrinker.StepThoroughly(256))
        {
        }

        long copied = 0;
        old.CopyTo(part => copied += part.Length);
        Assert.Equal(old.Size, copied);
        Assert.True(new FileInfo(directory["db"]).Length >= copied);
        old.Dispose();
        while (shrinker.StepThoroughly(256))
        {
        }

        Assert.InRange(database.Size, 0, 2_000_000);
    }

    /// <summary>DataSize must not depend on the background search for free pages having run.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_DataSize_of_a_bolt_database_excludes_free_pages_immediately_after_a_restart(bool isCounted)
    {
        using var directory = new TemporaryDirectory();
        long size;
        using (BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"], s_options))
        {
            Append(database, 0, 10_000);
            Write(database, bucket => Enumerable.Range(0, 1100).ToList().ForEach(key => bucket.Delete(Key(key))));
            size = database.Size;
        }

        if (!isCounted)
        {
            // Imitate a file of an earlier Quorate release, whose meta pages have zeros in place of the number of free pages.
            using IFile file = LocalFileSystem.Instance.Open(directory["db"], OpenMode.ReadWrite);
            file.Write(BoltMeta.Offset + BoltMeta.SizeWithMarks - 8, new byte[8]);
            file.Write(4096 + BoltMeta.Offset + BoltMeta.SizeWithMarks - 8, new byte[8]);
        }

        BoltOptions options = s_options with { HasStoredIndex = _ => true };
        for (int start = 1; start <= 3; start++)
        {
            using BoltDatabase opened = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"], options);
            Append(opened, start * 10_000, 300);
            Assert.InRange(opened.DataSize, size * 7 / 8, size);
        }

        using BoltDatabase last = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"], options);
        Append(last, 40_000, 1000);
        Assert.InRange(last.DataSize, size, last.Size);
        last.SearchStep(10_000);
        using BoltReadTransaction reader = last.BeginRead();
        long used = 2;
        reader.VisitPages((_, pages) => used += (long)pages);
        Assert.Equal(used * last.PageSize, last.DataSize);
    }

    [Fact]
    public void Writes_do_not_prolong_the_background_search_for_free_database_pages()
    {
        using var directory = new TemporaryDirectory();
        using (BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"], s_options))
        {
            Append(database, 0, 10_000);
            Write(database, bucket => Enumerable.Range(0, 1000).ToList().ForEach(key => bucket.Delete(Key(key))));
        }

        using BoltDatabase opened = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"],
            s_options with { HasStoredIndex = _ => true });
        for (int step = 1; opened.IsSearching; step++)
        {
            // The search for free pages must finish within 20 steps, although the file grows by more pages than each step visits.
            Assert.InRange(step, 1, 20);
            Append(opened, step * 10_000, 2000);
            opened.SearchStep(200);
        }

        using BoltReadTransaction reader = opened.BeginRead();
        long used = 2;
        reader.VisitPages((_, pages) => used += (long)pages);
        Assert.Equal(used, (opened.SizeInUse / opened.PageSize) - opened.Pending.Count);
    }

    [Fact]
    public void The_background_search_for_free_database_pages_finds_exactly_the_unused_pages_despite_writes()
    {
        for (int seed = 1; seed <= 40; seed++)
        {
            var random = new Random(seed);
            using var directory = new TemporaryDirectory();
            BoltOptions options = s_options with { PageSize = 1024 };
            using (BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"], options))
            {
                Append(database, 0, 600);
                Write(database, bucket => Change(bucket, random));
            }

            using BoltDatabase opened = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"],
                options with { HasStoredIndex = _ => true });
            while (opened.IsSearching)
            {
                Write(opened, bucket => Change(bucket, random));
                opened.SearchStep(random.Next(1, 60));
            }

            using BoltReadTransaction reader = opened.BeginRead();
            var used = new System.Collections.BitArray((int)reader.HighWater) { [0] = true, [1] = true };
            reader.VisitPages((first, pages) =>
                Enumerable.Range((int)first, (int)pages).ToList().ForEach(page => used[page] = true));
            Assert.Equal(used.Cast<bool>(), opened.FreePages.FindUsed(reader.HighWater, opened.Pending).Cast<bool>());
        }

        static void Change(BoltWriteBucket bucket, Random random)
        {
            bool deletes = random.Next(2) == 0;
            foreach (int key in Enumerable.Range(random.Next(700), random.Next(40)))
            {
                if (deletes)
                {
                    bucket.Delete(Key(key));
                }
                else
                {
                    bucket.Put(Key(key), new byte[random.Next(2000)]);
                }
            }
        }
    }

    [Fact]
    public void An_open_transaction_can_still_read_pages_written_by_Go_etcd_after_the_search_for_free_pages_ends()
    {
        using var directory = new TemporaryDirectory();
        using (BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"], s_options))
        {
            Append(database, 0, 100);
        }

        // Make the file look as if Go etcd had written it: clear the page checksums, and the field that Quorate adds to the meta
        // pages.
        byte[] file = File.ReadAllBytes(directory["db"]);
        for (int page = 0; page < file.Length / 4096; page++)
        {
            file.AsSpan((page * 4096) + (page < 2 ? BoltMeta.Offset + BoltMeta.Size : 4096 - PageChecksums.Size), 8).Clear();
        }

        File.WriteAllBytes(directory["db"], file);
        using (BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"], s_options))
        {
            Write(database, _ => { });
        }

        using BoltDatabase opened = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"],
            s_options with { HasStoredIndex = _ => true });
        using BoltReadTransaction old = opened.BeginRead();
        Append(opened, 0, 100);
        Assert.True(opened.IsSearching);
        opened.SearchStep(1000);
        Assert.False(opened.IsSearching);
        opened.Recheck();
        Assert.Empty(BoltCheck.Run(old));
    }

    private static void Append(BoltDatabase database, int first, int count) =>
        Write(database, bucket => Enumerable.Range(first, count).ToList().ForEach(key => bucket.Put(Key(key), new byte[500])));

    private static void Write(BoltDatabase database, Action<BoltWriteBucket> change)
    {
        using BoltWriteTransaction transaction = database.BeginWrite();
        transaction.StoredIndexId = 1;
        BoltWriteBucket bucket = transaction.Bucket("key"u8);
        bucket.FillPercent = 0.9;
        change(bucket);
        transaction.Commit();
    }

    private static byte[] Key(int number)
    {
        var key = new byte[8];
        BinaryPrimitives.WriteInt64BigEndian(key, number);
        return key;
    }
}
