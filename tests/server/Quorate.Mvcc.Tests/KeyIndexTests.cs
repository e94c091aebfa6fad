using System.Text;
using Quorate.Mvcc.Indexing;
using Quorate.Tests.Aging;

namespace Quorate.Mvcc.Tests;

/// <summary>
/// Compares the key index with a simple model under random puts, deletions, compactions and packing (moving keys into compact
/// arrays). A view, which is a reader's snapshot of the key index, must not be changed by later writes.
/// </summary>
public sealed class KeyIndexTests
{
    private readonly SortedDictionary<string, List<(Revision Revision, long Created, long Version)>> _model =
        new(StringComparer.Ordinal);

    [Fact]
    public void Current_and_old_views_of_the_key_index_match_a_reference_implementation_after_random_operations()
    {
        int packed = 0;
        for (int seed = 1; seed <= 60; seed++)
        {
            var random = new Random(seed);
            _model.Clear();
            int leastChanged = random.Next(1, 50), runLength = random.Next(2, seed % 4 == 0 ? 6 : 60);
            var index = new KeyIndex([], []);
            var packer = new IndexPacker(index, leastChanged, runLength) { Fullness = random.NextDouble };
            IndexCompaction? compaction = null;
            int keys = random.Next(5, 300);
            var views = new Queue<(KeyIndexView View, long Revision, string Expected)>();
            long revision = 1, compacted = 0;
            for (int step = 0; step < 1000; step++)
            {
                // Unlike a recovery, these jumps compact nothing, so even tombstones of one run can be far apart.
                if (seed % 5 != 0 && random.Next(100) == 0)
                {
                    revision = Past.JumpFrom(revision, random, within: 50);
                }

                switch (random.Next(100))
                {
                    case < 2:
                        foreach (string key in _model.Keys.Skip(random.Next(_model.Count)).Take(random.Next(200)))
                        {
                            Delete(index, key, ++revision);
                        }

                        break;
                    case < 60:
                        Put(index, KeyOf(random, keys), ++revision);
                        break;
                    case < 75:
                        Delete(index, KeyOf(random, keys), ++revision);
                        break;
                    case < 85:
                        packer.Pack(64, revision);
                        break;
                    case < 97 when compaction is not null:
                        compaction = Continue(compaction, index, compacted, revision, steps: random.Next(30));
                        break;
                    case < 87 when revision > compacted + 1:
                        compacted = Pick(random, compacted + 1, revision);
                        compaction = new IndexCompaction(index, packer, compacted);
                        break;
                    case 99 when random.Next(2) == 0:
                        (index, compaction) = (Reloaded(compacted, runLength, maxBytes: random.Next(9000, 30_000)), null);
                        packer = new IndexPacker(index, leastChanged, runLength) { Fullness = random.NextDouble };
                        CompareRevisions(index, compacted);
                        break;
                }

                index.Publish(revision);
                if (step % 50 == 0)
                {
                    views.Enqueue((index.Published, revision, Describe(revision)));
                    Compare(index, revision, random, keys, $"seed {seed} step {step}");
                    long old = Pick(random, compacted, revision);
                    Assert.Equal(Describe(old), Describe(index.Published, old));
                }

                if (views.Count > 5)
                {
                    (KeyIndexView view, long at, string expected) = views.Dequeue();
                    Assert.Equal(expected, Describe(view, at));
                    Assert.Equal(expected.Count('@'), view.CountLive([], [byte.MaxValue], at));
                }
            }

            packed += index.Published.Packed.RunCount;
        }

        Assert.True(packed > 200, $"only {packed} runs");
    }

    [Fact]
    public void A_loaded_key_index_is_sorted_even_if_keys_share_a_long_prefix_or_end_in_zero_bytes()
    {
        for (int seed = 1; seed <= 20; seed++)
        {
            var random = new Random(seed);
            string prefix = new('p', random.Next(40));
            using var loader = new IndexLoader();
            var expected = new SortedSet<string>(StringComparer.Ordinal);
            for (int row = 2; row < 3000; row++)
            {
                // The keys share a long prefix, consist of few distinct characters, and often end in zero bytes.
                string key = prefix + string.Concat(Enumerable.Range(0, random.Next(30)).Select(_ => "\0\0ab"[random.Next(4)]));
                key += random.Next(3) == 0 ? new string('\0', random.Next(20)) : "";
                expected.Add(key);
                loader.Add(Encoding.Latin1.GetBytes(key), new Revision(row, 0, false), row, 1);
            }

            KeyIndexView view = loader.Build().Published;
            Assert.Equal(expected, view.Range([], null).Select(entry => Encoding.Latin1.GetString(entry.Key)));
            Assert.All(expected, key => Assert.NotNull(view.Find(Encoding.Latin1.GetBytes(key))));
            Assert.Equal(expected.Count, view.Live);
        }
    }

    [Fact]
    public void Loading_the_key_index_stores_a_key_only_once_however_many_revisions_it_has()
    {
        const int Keys = 1000, Rows = 100_000;
        using var loader = new IndexLoader();
        for (int row = 0; row < Rows; row++)
        {
            loader.Add(Bytes($"{row % Keys}".PadLeft(200)), new Revision(2 + row, 0, false), 2 + (row % Keys), 1 + (row / Keys));
        }

        // The size includes a quarter that the rows may grow by when they become the index.
        Assert.InRange(loader.Size / 5 * 4, 0, (16 * Rows) + (260 * Keys));
        FoundKey entry = loader.Build().Published.Find(Bytes("7".PadLeft(200)))!.Value;
        List<Revision> revisions = [];
        entry.CopyRevisions(long.MaxValue, revisions, out long created, out long version);
        Assert.Equal(Enumerable.Range(0, 100).Select(round => 9L + (round * Keys)), revisions.Select(revision => revision.Main));
        Assert.Equal((9, 100), (created, version));
    }

    [Fact]
    public void A_key_keeps_its_revision_if_a_stored_index_gives_it_the_create_revision_of_a_later_put()
    {
        using var loader = new IndexLoader();

        loader.Add("k"u8, new Revision(5, 0, false), created: 9, version: 1);

        Assert.Equal(5, loader.Build().Published.Find("k"u8)!.Value.Newest.Main);
    }

    [Fact]
    public void Searching_the_key_index_works_with_more_than_2_GiB_of_keys()
    {
        static PackedKeyRun RunOf(byte letter)
        {
            var builder = new PackedRunBuilder(1);
            builder.Add(Enumerable.Repeat(letter, 1 << 20).ToArray(), [new Revision(letter, 0, false)], letter, 1);
            return builder.Build()[0];
        }

        // The key index consists of blocks of sorted keys (PackedKeyRun). Each block here has one key of 1 MiB. Adding the same
        // block 2,100 times makes the keys exceed 2 GiB in total without using that much memory.
        PackedKeyRun last = RunOf(2);
        var keys = new PackedRunList([.. Enumerable.Repeat(RunOf(1), 2100), last]);
        Assert.Equal(2100, keys.CountBelow(last.Keys[0]));
    }

    [Fact]
    public async Task The_key_index_gives_readers_the_correct_keys_during_concurrent_writes_and_compactions()
    {
        const int Keys = 300, Changes = 20_000;
        var history = new History();
        var index = new KeyIndex([], []);
        var packer = new IndexPacker(index, leastHistories: 20, runLength: 16) { Fullness = new Random(2).NextDouble };
        const long First = (1L << 36) - (Changes / 2);
        long revision = First, compacted = 0, reads = 0;
        string[] keys = [.. Enumerable.Range(0, Keys).Select(key => $"k{key:d3}")];
        using var done = new CancellationTokenSource();
        Task[] readers = [.. Enumerable.Range(0, 3).Select(_ => Task.Factory.StartNew(() =>
        {
            while (!done.IsCancellationRequested)
            {
                long at = Volatile.Read(ref revision);
                KeyIndexView view = index.Published;
                bool isReadable = Volatile.Read(ref compacted) <= at;
                string[] found = [.. view.Range([], null, at).Select(entry => entry.TryGet(at, out Revision newest)
                    ? $"{Encoding.UTF8.GetString(entry.Key)}@{newest.Main}" : "").Where(text => text.Length > 0)];
                if (isReadable)
                {
                    Assert.Equal(keys.Where(key => history.ValueOf(key, at) is not null)
                        .Select(key => $"{key}@{history.ValueOf(key, at)}"), found);
                    Interlocked.Increment(ref reads);
                }
            }
        }, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default))];
        var random = new Random(1);
        for (long next = First + 1; next < First + Changes && !readers.Any(reader => reader.IsFaulted); next++)
        {
            string key = keys[random.Next(Keys)];
            bool isLive = index.Working.Find(Bytes(key)) is { IsLive: true }, isDelete = isLive && random.Next(3) == 0;
            history.Add(next, [(key, isDelete ? null : $"{next}")]);
            if (isDelete)
            {
                index.Delete(index.Find(Bytes(key))!.Value, new Revision(next, 0, true));
            }
            else
            {
                index.Add(index.GetOrAdd(Bytes(key)), new Revision(next, 0, false), next, 1);
            }

            packer.Pack(64, next);
            index.Publish(next);
            Volatile.Write(ref revision, next);
            if (next % 500 == 0)
            {
                Volatile.Write(ref compacted, next - random.Next(100));
                for (var compaction = new IndexCompaction(index, packer, compacted); compaction.Step(10);)
                {
                    index.Publish(next);
                }

                index.Publish(next);
            }
        }

        await done.CancelAsync();
        await Task.WhenAll(readers);
        Assert.True(reads > 0 && index.Published.Packed.RunCount > 10);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void A_read_skips_the_keys_that_were_deleted_before_its_revision(bool isPacked, bool isUpdated)
    {
        List<string> keys = [.. Enumerable.Range(0, 5000).Select(key => $"k{key:d4}")];
        var index = new KeyIndex([], []);
        long revision = 1;
        keys.ForEach(key => Put(index, key, ++revision));
        index = isPacked ? Reloaded(compacted: 0, runLength: 2000, maxBytes: 1 << 30) : index;
        (isUpdated ? keys : []).ForEach(key => Put(index, key, ++revision));
        keys[..^1].ForEach(key => Delete(index, key, ++revision));
        Put(index, keys[2500], ++revision);
        index.Publish(revision);

        Assert.InRange(index.Published.Range([], null, revision).Count(), 2, 150);
        Assert.All([revision, revision - 1000], at => Assert.Equal(Describe(at), Describe(index.Published, at)));
    }

    private static byte[] Bytes(string key) => Encoding.UTF8.GetBytes(key);

    /// <summary>Returns the revision of a random change within bounds, or the last bound. Most numbers lie in a jump.</summary>
    private long Pick(Random random, long first, long last)
    {
        long[] used = [.. _model.Values.SelectMany(versions => versions).Select(version => version.Revision.Main)
            .Where(main => main >= first), last];
        return used[random.Next(used.Length)];
    }

    private static string KeyOf(Random random, int keys) =>
        $"/registry/{"pods nodes leases".Split(' ')[random.Next(3)]}/{random.Next(keys)}";

    private void Put(KeyIndex index, string key, long revision)
    {
        if (!_model.TryGetValue(key, out List<(Revision Revision, long Created, long Version)>? versions))
        {
            _model[key] = versions = [];
        }

        bool isLive = versions.Count > 0 && !versions[^1].Revision.IsTombstone;
        (long created, long version) = isLive ? (versions[^1].Created, versions[^1].Version + 1) : (revision, 1);
        KeyHistory history = index.GetOrAdd(Bytes(key));
        Assert.Equal(isLive, history.IsLive);
        if (isLive)
        {
            Assert.Equal((versions[^1].Created, versions[^1].Version), (history.Created, history.Version));
        }

        versions.Add((new Revision(revision, 0, false), created, version));
        index.Add(history, new Revision(revision, 0, false), created, version);
    }

    private void Delete(KeyIndex index, string key, long revision)
    {
        bool isLive = index.Working.Find(Bytes(key)) is { IsLive: true };
        bool isKnown = _model.TryGetValue(key, out List<(Revision Revision, long Created, long Version)>? versions);
        Assert.Equal(isKnown && !versions![^1].Revision.IsTombstone, isLive);
        if (isLive)
        {
            versions!.Add((new Revision(revision, 0, true), 0, 0));
            index.Delete(index.Find(Bytes(key))!.Value, new Revision(revision, 0, true));
        }
    }

    /// <summary>Returns null if the compaction has ended.</summary>
    private IndexCompaction? Continue(IndexCompaction compaction, KeyIndex index, long at, long revision, int steps)
    {
        for (; steps > 0; steps--)
        {
            bool hasMore = compaction.Step(5);
            index.Publish(revision);
            if (!hasMore)
            {
                CompareRevisions(index, at);
                return null;
            }
        }

        return compaction;
    }

    private void CompareRevisions(KeyIndex index, long compacted)
    {
        List<Revision> found = [];
        index.Walk([], null).ToList().ForEach(key => key.CopyRevisions(long.MaxValue, found, out _, out _));
        Assert.Equal(_model.Values.SelectMany(versions => versions.Select(each => each.Revision).Where((each, place) =>
            each.Main > compacted
            || (!each.IsTombstone && versions.Skip(place + 1).All(next => next.Revision.Main > compacted)))), found);
    }

    /// <summary>
    /// Builds a key index from the revisions in <c>_model</c>, as a restarted member builds one from its database.
    /// </summary>
    private KeyIndex Reloaded(long compacted, int runLength, long maxBytes)
    {
        using var loader = new IndexLoader { Compacted = compacted, RunLength = runLength, MaxBytes = maxBytes };
        foreach ((string key, (Revision revision, long created, long version)) in _model
            .SelectMany(pair => pair.Value.Select(version => (pair.Key, version))).OrderBy(row => row.version.Revision))
        {
            loader.Add(Bytes(key), revision, created, version);
        }

        return loader.Build();
    }

    private void Compare(KeyIndex index, long revision, Random random, int keys, string where)
    {
        Assert.True(Describe(revision) == Describe(index.Published, revision), where);
        Assert.True(index.IsConsistent(revision), where);
        KeyHistory[] histories = [.. index.Published.Histories([], isInRun: false).Select(each => each.History).Distinct()];
        Assert.Equal((histories.Length, histories.Sum(each => each.Size)), (index.HistoryCount, index.HistoryBytes));
        string from = KeyOf(random, keys), below = KeyOf(random, keys);
        string[] expected = [.. _model.Where(pair => string.CompareOrdinal(pair.Key, from) >= 0
            && string.CompareOrdinal(pair.Key, below) < 0 && !pair.Value[^1].Revision.IsTombstone).Select(pair => pair.Key)];
        Assert.Equal(expected.Length, index.Published.CountLive(Bytes(from), Bytes(below), revision));
        Assert.Equal(_model.Count(pair => !pair.Value[^1].Revision.IsTombstone), index.Published.Live);
        Assert.Equal(index.Published.Changed.Range([], null).Count() + index.Published.Packed.Count,
            index.Published.CountEntries([], null));
        if (string.CompareOrdinal(from, below) <= 0)
        {
            Assert.Equal(index.Published.Range(Bytes(from), Bytes(below)).Count()
                + index.Published.Changed.Range(Bytes(from), Bytes(below)).Count(history => history.IsPacked),
                index.Published.CountEntries(Bytes(from), Bytes(below)));
            Assert.Equal(expected, index.Published.Range(Bytes(from), Bytes(below), revision)
                .Where(entry => entry.TryGet(revision, out _)).Select(entry => Encoding.UTF8.GetString(entry.Key)));
        }

        foreach (string key in Enumerable.Range(0, 20).Select(_ => KeyOf(random, keys)))
        {
            Revision? newest = _model.TryGetValue(key, out List<(Revision Revision, long Created, long Version)>? versions)
                && !versions[^1].Revision.IsTombstone ? versions[^1].Revision : null;
            Assert.Equal(newest,
                index.Published.Find(Bytes(key)) is { } entry && entry.TryGet(revision, out Revision found) ? found : null);
        }
    }

    private string Describe(long at) => string.Join(' ', _model
        .Select(pair => (pair.Key, Newest: pair.Value.LastOrDefault(version => version.Revision.Main <= at).Revision))
        .Where(pair => pair.Newest is { Main: > 0, IsTombstone: false }).Select(pair => $"{pair.Key}@{pair.Newest.Main}"));

    private static string Describe(KeyIndexView view, long at) => string.Join(' ', view.Range([], null, at)
        .Select(entry => (entry.Key, Newest: entry.TryGet(at, out Revision newest) ? newest.Main : 0))
        .Where(pair => pair.Newest > 0)
        .Select(pair => $"{Encoding.UTF8.GetString(pair.Key)}@{pair.Newest}"));
}
