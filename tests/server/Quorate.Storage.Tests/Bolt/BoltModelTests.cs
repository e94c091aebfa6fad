using System.Text;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;

namespace Quorate.Storage.Tests.Bolt;

/// <summary>
/// Applies random transactions to both the database and a sorted dictionary, and compares them. Read transactions stay open
/// across commits, and the database is sometimes reopened.
/// </summary>
public sealed class BoltModelTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(6)]
    public void A_bolt_database_has_the_same_content_as_a_sorted_dictionary_after_the_same_random_writes(int seed)
    {
        using var directory = new TemporaryDirectory();
        var random = new Random(seed);
        var options =
            new BoltOptions { InitialMapSize = 1 << 20, GrowthStep = 1 << 16, UnsafeNoSync = true, ChecksAllInvariants = true };
        int searches = 0;
        var model = new SortedDictionary<string, string>(StringComparer.Ordinal);
        BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"], options);
        for (int round = 0; round < 60; round++)
        {
            var before = new SortedDictionary<string, string>(model, StringComparer.Ordinal);
            using BoltReadTransaction reader = database.BeginRead();
            using (BoltWriteTransaction transaction = database.BeginWrite())
            {
                BoltWriteBucket bucket = transaction.Bucket("key"u8);
                bucket.FillPercent = random.Next(2) == 0 ? 0.5 : 0.9;
                int changes = random.Next(1, 400);
                bool deletes = random.Next(3) == 0;
                for (int change = 0; change < changes; change++)
                {
                    string key = $"k{random.Next(2000):D5}";
                    if (deletes ? random.Next(4) > 0 : random.Next(8) == 0)
                    {
                        bucket.Delete(Encoding.ASCII.GetBytes(key));
                        model.Remove(key);
                    }
                    else
                    {
                        string value = new('v', random.Next(0, random.Next(20) == 0 ? 20_000 : 200));
                        bucket.Put(Encoding.ASCII.GetBytes(key), Encoding.ASCII.GetBytes(value));
                        model[key] = value;
                    }
                }

                if (random.Next(10) == 0)
                {
                    model = before;
                }
                else
                {
                    transaction.StoredIndexId = 7;
                    transaction.Commit();
                }
            }

            database.SearchStep(random.Next(1, 20));

            AssertEqual(before, reader);
            AssertFound(before, reader, random);
            using (BoltReadTransaction now = database.BeginRead())
            {
                AssertEqual(model, now);
                Assert.Empty(BoltCheck.Run(now));
            }

            reader.Dispose();
            if (random.Next(10) == 0)
            {
                // Copying the database must also work while the background search for free pages is running.
                using (BoltReadTransaction source = database.BeginCopy())
                using (FileStream target = File.Create(directory["copy"]))
                {
                    source.CopyTo(target.Write);
                }

                using BoltDatabase copy = BoltDatabase.Open(LocalFileSystem.Instance, directory["copy"],
                    options with { HasStoredIndex = _ => throw new InvalidOperationException("a copy has no stored index") });
                using BoltReadTransaction copied = copy.BeginRead();
                AssertEqual(model, copied);
            }

            if (random.Next(5) == 0)
            {
                database.Dispose();
                database = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"],
                    options with { HasStoredIndex = id => id == 7 && random.Next(4) > 0 });
                searches += database.IsSearching ? 1 : 0;
            }
        }

        // The incremental search for free database pages must find as many as a full scan does when the database is reopened. The
        // counts may differ only by the pages that the last commits freed.
        while (database.IsSearching)
        {
            database.SearchStep(5);
        }

        for (int commit = 0; commit < 3; commit++)
        {
            using BoltWriteTransaction transaction = database.BeginWrite();
            transaction.Commit();
        }

        long inUse = database.SizeInUse;
        database.Dispose();
        using BoltDatabase again = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"], options);
        Assert.InRange(inUse, again.SizeInUse, again.SizeInUse + (2 * again.PageSize));
        Assert.True(searches > 3, $"only {searches} searches");
    }

    /// <summary>Looks up sequences of adjacent keys, each starting at a random key. Some of the keys do not exist.</summary>
    private static void AssertFound(SortedDictionary<string, string> model, BoltReadTransaction reader, Random random)
    {
        if (reader.Bucket("key"u8) is not { } bucket)
        {
            return;
        }

        var finder = new BoltFinder(bucket);
        for (int run = 0; run < 20; run++)
        {
            int first = random.Next(2000), step = random.Next(-2, 3);
            for (int number = 0; number < 30; number++)
            {
                string key = $"k{first + (number * step):D5}";
                bool isFound = finder.TryGet(Encoding.ASCII.GetBytes(key), out ReadOnlySpan<byte> value);
                Assert.Equal(model.GetValueOrDefault(key), isFound ? Encoding.ASCII.GetString(value) : null);
            }
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_place_of_a_row_in_its_leaf_is_guessed_for_single_writes_and_within_a_transaction(bool isOneRevision)
    {
        using var directory = new TemporaryDirectory();
        using BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"]);
        List<byte[]> keys = [.. Enumerable.Range(2, 1000)
            .Select(number => isOneRevision ? RevisionKey.Encode(2, number, false) : RevisionKey.Encode(number, 0, false))];
        using (BoltWriteTransaction transaction = database.BeginWrite())
        {
            keys.ForEach(key => transaction.Bucket("key"u8).Put(key, [1]));
            transaction.Commit();
        }

        using BoltReadTransaction reader = database.BeginRead();
        Assert.All(keys, key =>
        {
            Page leaf = reader.Bucket("key"u8)!.LeafOf(key, out Page branch, out int child);
            Assert.Equal((ulong)leaf.Find(key).Index, branch.GuessIndex(key, child));
        });
    }

    [Fact]
    public void A_cursor_seeks_and_moves_in_both_directions()
    {
        using var directory = new TemporaryDirectory();
        using BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"]);
        using (BoltWriteTransaction transaction = database.BeginWrite())
        {
            BoltWriteBucket bucket = transaction.Bucket("b"u8);
            for (int number = 0; number < 1000; number += 2)
            {
                bucket.Put(Encoding.ASCII.GetBytes($"{number:D4}"), [1]);
            }

            transaction.Commit();
        }

        using BoltReadTransaction reader = database.BeginRead();
        BoltCursor cursor = reader.Bucket("b"u8)!.Cursor();
        Assert.True(cursor.Seek("0501"u8));
        Assert.Equal("0502", Encoding.ASCII.GetString(cursor.Key));
        Assert.True(cursor.Previous());
        Assert.Equal("0500", Encoding.ASCII.GetString(cursor.Key));
        Assert.True(cursor.Last());
        Assert.Equal("0998", Encoding.ASCII.GetString(cursor.Key));
        Assert.False(cursor.Next());
        Assert.False(cursor.Seek("0999"u8));
        Assert.True(cursor.First());
        Assert.False(cursor.Previous());
        Assert.Null(reader.Bucket("none"u8));
    }

    [Fact]
    public void A_copy_of_a_bolt_database_file_has_the_same_content_as_the_original()
    {
        using var directory = new TemporaryDirectory();
        using BoltDatabase database = BoltDatabase.Open(LocalFileSystem.Instance, directory["db"]);
        using (BoltWriteTransaction transaction = database.BeginWrite())
        {
            transaction.Bucket("b"u8).Put([1], new byte[10_000]);
            transaction.Commit();
        }

        using (BoltReadTransaction reader = database.BeginRead())
        using (FileStream copy = File.Create(directory["copy"]))
        {
            reader.CopyTo(copy.Write);
            Assert.Equal(reader.Size, copy.Length);
        }

        using BoltDatabase second = BoltDatabase.Open(LocalFileSystem.Instance, directory["copy"]);
        using BoltReadTransaction read = second.BeginRead();
        Assert.True(read.Bucket("b"u8)!.TryGet([1], out ReadOnlySpan<byte> value));
        Assert.Equal(10_000, value.Length);
    }

    private static void AssertEqual(SortedDictionary<string, string> model, BoltReadTransaction transaction)
    {
        BoltBucket? bucket = transaction.Bucket("key"u8);
        if (bucket is null)
        {
            Assert.Empty(model);
            return;
        }

        BoltCursor cursor = bucket.Cursor();
        bool more = cursor.First();
        foreach ((string key, string value) in model)
        {
            Assert.True(more);
            Assert.Equal(key, Encoding.ASCII.GetString(cursor.Key));
            Assert.True(Ascii.Equals(cursor.Value, value), key);
            Assert.True(bucket.TryGet(Encoding.ASCII.GetBytes(key), out _));
            more = cursor.Next();
        }

        Assert.False(more);
    }
}
