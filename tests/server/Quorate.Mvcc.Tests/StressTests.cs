using System.Collections.Concurrent;
using System.Diagnostics;
using Quorate.Mvcc.Watching;
using Quorate.Protocol;
using Quorate.Storage.Files;
using Quorate.Tests.Aging;

namespace Quorate.Mvcc.Tests;

/// <summary>
/// Runs real threads on one store. The store is written, committed, compacted, defragmented and replaced by snapshots. Meanwhile,
/// readers compare each range, transaction and hash with the recorded history, and watchers do the same with each event and its
/// previous value. <c>QUORATE_STRESS_SECONDS=3600</c> runs the test for an hour, and <c>QUORATE_FIRST_SEED</c> changes the random
/// requests.
/// </summary>
public sealed class StressTests : IDisposable
{
    private const int Keys = 200;
    private const int Readers = 3;
    private const int Watchers = 4;
    private const int MinRounds = 300;

    private static readonly TimeSpan s_time =
        TimeSpan.FromSeconds(int.Parse(Environment.GetEnvironmentVariable("QUORATE_STRESS_SECONDS") ?? "0"));
    private static readonly int s_seed = int.Parse(Environment.GetEnvironmentVariable("QUORATE_FIRST_SEED") ?? "1");

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-stress").FullName;
    private readonly History _history = new();
    private readonly TestStore _ahead;
    private readonly TestStore _store;
    private readonly long _first;

    /// <summary>
    /// For each compaction revision, the hash that the reference store (_ahead) computed right after that compaction.
    /// </summary>
    private readonly ConcurrentDictionary<long, KeyHash> _hashes = new();
    private long _reads;
    private long _events;
    private long _replacements;
    private long _compactions;
    private long _defragmentations;
    private long _cancelled;

    public StressTests()
    {
        _ahead = new TestStore(LocalFileSystem.Instance, Path.Combine(_directory, "ahead"));
        _store = new TestStore(LocalFileSystem.Instance, Path.Combine(_directory, "store"));
        _ahead.Leases.Grant(1, 60);
        _store.Leases.Grant(1, 60);

        // The stores begin with old keys, shortly before a revision that needs more bits.
        var random = new Random(s_seed);
        for (int count = 0; count < Keys; count++)
        {
            _store.Keyspace.Txn(RandomRequest(random));
        }

        _first = Past.Landmark(random, within: 2000);
        Array.ForEach([_ahead, _store], store => store.JumpTo(_first));
    }

    /// <summary>Whether each kind of work has happened. The writes go on until it has, however slow the machine is.</summary>
    private bool HasCoveredAll => _replacements > 0 && _compactions > 0 && Volatile.Read(ref _defragmentations) > 0
        && Volatile.Read(ref _reads) > 0 && Volatile.Read(ref _events) > 0;

    public void Dispose()
    {
        _ahead.Dispose();
        _store.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task Concurrent_reads_and_watch_events_match_the_writes_that_the_test_made()
    {
        using var done = new CancellationTokenSource();
        using var served = new CancellationTokenSource();
        Task dispatching = Task.Run(() => _store.Watches.RunAsync(served.Token));
        Task committing = Run(() => Commit(done.Token));
        Task[] readers = [.. Enumerable.Range(0, Readers)
            .Select(number => Run(() => Read(new Random(s_seed + number), done.Token)))];
        Task<long>[] watchers = [.. Enumerable.Range(0, Watchers).Select(number => Task.Run(() =>
            WatchAsync(number == 0 ? "" : $"k{number}", new Random(s_seed + 100 + number), done.Token)))];
        try
        {
            await Run(() => Write(new Random(s_seed), [committing, .. readers, .. watchers]));
        }
        finally
        {
            await done.CancelAsync();
            await Task.WhenAll([committing, .. readers, .. watchers]);
            await served.CancelAsync();
            await dispatching;
        }

        TestContext.Current.TestOutputHelper?.WriteLine(
            $"revision {_store.Keyspace.Revision}, {_replacements} replacements, {_compactions} compactions, "
            + $"{_reads} reads, {_events} events, {_cancelled} watches cancelled by compaction");
        Assert.All(watchers, watcher => Assert.Equal(_store.Keyspace.Revision + 1, watcher.Result));
    }

    private static Task Run(Action work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>
    /// Acts as the thread that applies log entries. The reference store (_ahead) applies each request first, as a leader would,
    /// and sometimes sends a snapshot to the store under test.
    /// </summary>
    private void Write(Random random, Task[] others)
    {
        var requests = new Queue<TxnRequest>();
        long start = Stopwatch.GetTimestamp();
        for (int round = 0; (round < MinRounds || !HasCoveredAll || Stopwatch.GetElapsedTime(start) < s_time)
            && !others.Any(task => task.IsFaulted); round++)
        {
            Assert.True(HasCoveredAll || round < 100 * MinRounds, $"only {_reads} reads and {_events} events in {round} rounds");
            for (int count = random.Next(1, 50); count > 0; count--)
            {
                requests.Enqueue(RandomRequest(random));
            }

            if (random.Next(20) == 0)
            {
                if (_ahead.Keyspace.Revision - 100 > _ahead.Keyspace.CompactedRevision)
                {
                    _ahead.Compact(_ahead.Keyspace.Revision - random.Next(100));
                }

                string snapshot = Path.Combine(_directory, "snapshot");
                _ahead.CopyTo(snapshot);
                _store.Backend.CommitFrozen();
                _store.Keyspace.Replace(() => _store.Backend.Replace(snapshot));
                requests.Clear();
                _replacements++;
            }

            while (requests.TryDequeue(out TxnRequest? request))
            {
                _store.Keyspace.Txn(request);
                _store.Keyspace.CompactStep(10);
                if (random.Next(10) == 0)
                {
                    _store.Backend.Freeze();
                }
            }

            if (random.Next(10) == 0 && _store.Keyspace.Revision - 100 > _store.Keyspace.CompactedRevision)
            {
                long revision = _store.Keyspace.Revision - random.Next(100);
                if (revision > _ahead.Keyspace.CompactedRevision)
                {
                    // Compact the reference store too, because the snapshots that it sends later must include this compaction.
                    _ahead.Compact(revision);
                    _hashes[revision] = _ahead.Keyspace.HashKv(0);
                }

                _store.Keyspace.Compact(revision);
                _compactions++;
            }
        }
    }

    /// <summary>Generates a random transaction that changes keys, and applies it to the reference store (_ahead).</summary>
    private TxnRequest RandomRequest(Random random)
    {
        var request = new TxnRequest();
        var changes = new List<(string, string?)>();
        long revision = _ahead.Keyspace.Revision + 1;
        foreach (int key in Enumerable.Range(0, random.Next(1, 4)).Select(_ => random.Next(Keys)).Distinct().Order())
        {
            string name = $"k{key}";
            if (random.Next(4) == 0 && _history.ValueOf(name, revision) is not null)
            {
                var delete = new DeleteRangeRequest { Key = TestStore.Bytes(name) };
                request.Success.Add(new RequestOp { RequestDeleteRange = delete });
                changes.Add((name, null));
            }
            else
            {
                string value = $"{revision}-{new string('v', random.Next(100))}";
                var put = new PutRequest { Key = TestStore.Bytes(name), Value = TestStore.Bytes(value), Lease = revision % 2 };
                request.Success.Add(new RequestOp { RequestPut = put });
                changes.Add((name, value));
            }
        }

        _history.Add(revision, [.. changes]);
        _ahead.Keyspace.Txn(request);
        return request;
    }

    private void Commit(CancellationToken done)
    {
        for (int round = 1; !done.IsCancellationRequested; round++)
        {
            _store.Backend.CommitFrozen();
            if (round % 50 == 0)
            {
                _store.Backend.Defragment();
                Interlocked.Increment(ref _defragmentations);
            }

            Thread.Sleep(1);
        }
    }

    private void Read(Random random, CancellationToken done)
    {
        while (!done.IsCancellationRequested)
        {
            long past = random.Next(4) == 0 ? Math.Max(1, _store.Keyspace.Revision - random.Next(100)) : 0;
            try
            {
                switch (random.Next(10))
                {
                    case 0:
                        CompareAll(_store.Read("k", "l", past), past);
                        break;
                    case < 4:
                        CompareTransaction(past);
                        break;
                    case 4:
                        CompareHash();
                        break;
                    default:
                        string key = $"k{random.Next(Keys)}";
                        RangeResponse one = _store.Read(key, revision: past);
                        Assert.Equal(_history.ValueOf(key, past > 0 ? past : one.Header.Revision),
                            one.Kvs.SingleOrDefault()?.Value.ToStringUtf8());
                        break;
                }

                Interlocked.Increment(ref _reads);
            }
            catch (EtcdException error) when (error.Kind == EtcdErrorKind.Compacted && past > 0)
            {
                Assert.True(_store.Keyspace.CompactedRevision > past);
            }
        }
    }

    private void CompareAll(RangeResponse all, long past)
    {
        long at = past > 0 ? past : all.Header.Revision;
        string[] expected = [.. Enumerable.Range(0, Keys).Select(key => $"k{key}").Order(StringComparer.Ordinal)
            .Select(key => _history.ValueOf(key, at)).OfType<string>()];
        Assert.Equal(expected, all.Kvs.Select(pair => pair.Value.ToStringUtf8()));
        Assert.Equal(expected.Length, all.Count);
    }

    private void CompareTransaction(long past)
    {
        var range = new RangeRequest { Key = TestStore.Bytes("k"), RangeEnd = TestStore.Bytes("l"), Revision = past };
        RequestOp[] reads = [new() { RequestRange = range }, new() { RequestRange = new(range) { KeysOnly = true } }];
        TxnResponse response = _store.Keyspace.ReadTxn(new TxnRequest { Success = { reads } });
        RangeResponse all = response.Responses[0].ResponseRange;
        CompareAll(all, past);
        all.Kvs.ToList().ForEach(pair => pair.Value = TestStore.Bytes(""));
        Assert.Equal(all, response.Responses[1].ResponseRange);
    }

    private void CompareHash()
    {
        if (!_hashes.TryGetValue(_store.Keyspace.CompactedRevision, out KeyHash expected))
        {
            return;
        }

        try
        {
            KeyHash found = _store.Keyspace.HashKv(expected.HashRevision);
            Assert.True(found.CompactRevision != expected.CompactRevision || found.Hash == expected.Hash, $"{found} {expected}");
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.Compacted)
        {
            Assert.True(_store.Keyspace.CompactedRevision > expected.HashRevision);
        }
    }

    /// <summary>
    /// Watches a prefix repeatedly, each time from where the previous watch ended. Stops after the test's last write, and returns
    /// the revision at which the next watch would start.
    /// </summary>
    private async Task<long> WatchAsync(string prefix, Random random, CancellationToken done)
    {
        long next = _first + 1;
        while (true)
        {
            using WatchStream stream = _store.Watches.Open();
            byte[] key = [.. TestStore.Bytes(prefix.Length == 0 ? "\0" : prefix)];
            stream.Create(new WatchCreateRequest
            {
                Key = Google.Protobuf.ByteString.CopyFrom(key),
                RangeEnd = Google.Protobuf.ByteString.CopyFrom(prefix.Length == 0 ? [0] : KeyRanges.EndOfPrefix(key)),
                StartRevision = next,
            });
            bool isCancelled = false;
            for (int outputs = random.Next(1, 2000); outputs > 0 && !isCancelled; outputs--)
            {
                if (done.IsCancellationRequested && next > _store.Keyspace.Revision)
                {
                    return next;
                }

                // A progress request gets no response while the watch lags behind.
                stream.RequestProgress();
                if (stream.TryRead() is not { } output)
                {
                    await Task.Delay(1, CancellationToken.None);
                    continue;
                }

                if (output.Canceled)
                {
                    Assert.True(output.CompactRevision > next,
                        $"a watch that had seen all below {next} was cancelled at {output.CompactRevision}");
                    next = output.CompactRevision;
                    isCancelled = true;
                    Interlocked.Increment(ref _cancelled);
                }
                else if (!output.Created)
                {
                    next = Compare(prefix, next, output);
                }

                if (random.Next(500) == 0)
                {
                    await Task.Delay(random.Next(50), CancellationToken.None);
                }
            }
        }
    }

    private long Compare(string prefix, long next, WatchOutput output)
    {
        long through = output.Events.Count > 0 ? output.Events[^1].Revision : output.Revision;
        IEnumerable<string> expected = Enumerable.Range(0, (int)Math.Max(0, through - next + 1))
            .SelectMany(offset => _history.ChangesOf(next + offset)
                .Where(change => change.Key.StartsWith(prefix, StringComparison.Ordinal))
                .Select(change => $"{next + offset} {change.Key}={change.Value}"));
        Assert.Equal(expected, output.Events.Select(each =>
            $"{each.Revision} {System.Text.Encoding.UTF8.GetString(each.Change.Key)}="
            + (each.Change.Row is null ? "" : Protocol.KeyValues.KeyValue.Parser.ParseFrom(
                each.Change.Row).Value.ToStringUtf8())));
        ComparePrevious(output.Events);
        Interlocked.Add(ref _events, output.Events.Count);
        return Math.Max(next, through + 1);
    }

    private void ComparePrevious(IReadOnlyList<WatchEvent> events)
    {
        foreach ((WatchEvent change, byte[]? pair) in events.Zip(_store.PreviousOf(events)))
        {
            if (pair is not null || _store.Keyspace.CompactedRevision < change.Revision)
            {
                Assert.Equal(_history.ValueOf(System.Text.Encoding.UTF8.GetString(change.Change.Key), change.Revision - 1),
                    pair is null ? null : Protocol.KeyValues.KeyValue.Parser.ParseFrom(pair).Value.ToStringUtf8());
            }
        }
    }
}
