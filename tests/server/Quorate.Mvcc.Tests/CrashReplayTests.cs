using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Protocol;
using Quorate.Simulation.Disks;
using Quorate.Storage.Bolt;

namespace Quorate.Mvcc.Tests;

/// <summary>
/// A store that crashes and replays its log from the consistent index must reach the same state as a store that never crashed
/// (invariant N16 in spec 08 §20.4). etcd has had several bugs in this area (B-21 to B-29 in spec 08 §21).
/// </summary>
public sealed class CrashReplayTests
{
    [Fact]
    public void Replaying_the_Raft_log_after_crashes_gives_the_same_MVCC_state_as_a_run_without_crashes()
    {
        int crashes = 0, quickStarts = 0;
        for (int seed = 1; seed <= 100; seed++)
        {
            var random = new Random(seed);
            Request[] log = [.. Enumerable.Range(0, 300).Select(index => RandomRequest(random, index))];
            var expected = new Store(new SimulatedDisk(seed));
            foreach (Request request in log)
            {
                expected.Apply(request);
            }

            var disk = new SimulatedDisk(seed);
            Prepare(disk);
            long durable = 0;
            for (bool isDone = false; !isDone;)
            {
                try
                {
                    var store = new Store(disk);
                    quickStarts += store.HadStoredIndex ? 1 : 0;
                    store.CompareWithAllRows($"seed {seed}");
                    Assert.True(store.Applied >= durable, $"seed {seed}: index {store.Applied} after {durable} was committed");
                    disk.CrashAfter(random.Next(5, 150));
                    for (long index = store.Applied + 1; index <= log.Length; index++)
                    {
                        Assert.Equal(expected.Outcomes[(int)index - 1], store.Apply(log[index - 1]));
                        durable = store.Work(random) ?? durable;
                    }

                    disk.CrashAfter(long.MaxValue);
                    Assert.Equal(expected.Describe(), store.Describe());
                    isDone = true;
                }
                catch (Exception error) when ((error.InnerException ?? error) is SimulatedCrashException)
                {
                    crashes++;
                    disk.Crash((CrashLoss)random.Next(4));
                }
            }
        }

        Assert.True(crashes > 100, $"only {crashes} crashes");
        Assert.True(quickStarts > crashes / 4, $"only {quickStarts} starts from a stored index");
    }

    private static void Prepare(SimulatedDisk disk)
    {
        SimulatedFileSystem files = disk.Mount();
        files.CreateDirectory("/data");
        files.SyncDirectory("/");
        Backend.Open(files, "/data/db").Dispose();
    }

    private static Request RandomRequest(Random random, int index)
    {
        ByteString key = ByteString.CopyFromUtf8($"k{random.Next(30):d2}");
        return random.Next(22) switch
        {
            20 => new Request(Grant: random.Next(1, 4)),
            21 => new Request(Revoke: random.Next(1, 4)),
            < 11 => new Request(Put: new PutRequest
            {
                Key = key,
                Lease = random.Next(4) == 0 ? random.Next(1, 4) : 0,
                Value = ByteString.CopyFromUtf8(new string('v', random.Next(200)) + index)
            }),
            < 15 => new Request(Delete: new DeleteRangeRequest
            {
                Key = key,
                RangeEnd = random.Next(4) == 0
                ? ByteString.CopyFrom(0) : ByteString.Empty
            }),
            < 18 => new Request(Txn: new TxnRequest
            {
                Success =
                {
                    new RequestOp { RequestPut = new PutRequest { Key = key, Value = ByteString.CopyFromUtf8($"t{index}") } },
                    new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key =
                        ByteString.CopyFromUtf8($"k{random.Next(30):d2}") } },
                },
            }),
            _ => new Request(CompactBack: random.Next(1, 30)),
        };
    }

    private sealed record Request(PutRequest? Put = null, DeleteRangeRequest? Delete = null, TxnRequest? Txn = null,
        long CompactBack = 0, long Grant = 0, long Revoke = 0);

    private sealed class Store
    {
        private readonly Keyspace _keyspace;
        private readonly Lessor _leases;
        private readonly List<string> _changes = [];

        public Store(SimulatedDisk disk)
        {
            SimulatedFileSystem files = disk.Mount();
            files.CreateDirectory("/data");
            Backend = Backend.Open(files, "/data/db", new BoltOptions { GrowthStep = 1 << 16 }, "/data/index");
            HadStoredIndex = Backend.HasUncheckedPages;
            _leases = new Lessor(Backend, new FakeTimeProvider(), 1);
            _keyspace = new Keyspace(Backend, _leases);
            _keyspace.Changed += (revision, changes) => _changes.Add($"{revision}:" + string.Join(',', changes.Select(change =>
                Convert.ToHexString(change.Key) + (change.Row is null ? " gone" : Convert.ToHexString(change.Row)))));
            Applied = (long)Backend.ConsistentIndex;
        }

        public Backend Backend { get; }

        /// <summary>
        /// Whether the store loaded its key index from the key index file instead of rebuilding it from all database rows.
        /// </summary>
        public bool HadStoredIndex { get; }

        public long Applied { get; private set; }

        public List<string> Outcomes { get; } = [];

        public string Apply(Request request)
        {
            _changes.Clear();
            string outcome = "";
            try
            {
                if (request.Put is { } put)
                {
                    _keyspace.Put(put);
                }
                else if (request.Delete is { } delete)
                {
                    _keyspace.DeleteRange(delete);
                }
                else if (request.Txn is { } txn)
                {
                    _keyspace.Txn(txn);
                }
                else if (request.Grant > 0)
                {
                    _leases.Grant(request.Grant, 10);
                }
                else if (request.Revoke > 0)
                {
                    _keyspace.DeleteKeys(_leases.Revoke(request.Revoke));
                }
                else
                {
                    _ = _keyspace.Compact(Math.Max(1, _keyspace.Revision - request.CompactBack));
                }
            }
            catch (EtcdException refusal)
            {
                outcome = refusal.Message;
            }

            Applied++;
            Backend.SetConsistentIndex((ulong)Applied, 1);
            outcome += $" {_keyspace.Revision} {_keyspace.CompactedRevision} {string.Join(';', _changes)}";
            Outcomes.Add(outcome);
            return outcome;
        }

        /// <summary>
        /// Does a random step of background work, such as a compaction or a commit. Returns the log index that is known to be
        /// durable afterwards, or null.
        /// </summary>
        public long? Work(Random random)
        {
            switch (random.Next(11))
            {
                case 8:
                    if (Backend.NeedsStoredIndex(least: 200))
                    {
                        _keyspace.BeginStoringIndex();
                    }

                    return null;
                case 9:
                    Backend.ContinueStoringIndex();
                    return null;
                case 10:
                    Backend.CheckPages(random.Next(1, 10));
                    return null;
                case 0:
                    _keyspace.CompactStep(random.Next(1, 10));
                    return null;
                case 1:
                    Backend.Freeze();
                    return null;
                case 2:
                    Backend.CommitFrozen();
                    return null;
                case 3 when random.Next(4) == 0:
                    Backend.Commit();
                    return Applied;
                case 4 when random.Next(5) == 0:
                    Backend.Defragment();
                    return null;
                default:
                    return null;
            }
        }

        /// <summary>
        /// Rebuilds the key index and the mapping of keys to leases from all database rows, and asserts that the store's own
        /// index and mapping are the same.
        /// </summary>
        public void CompareWithAllRows(string name)
        {
            var leases = new Lessor(Backend, new FakeTimeProvider(), 1);
            string expected = IndexText.Of(new Keyspace(Backend, leases), leases), found = IndexText.Of(_keyspace, _leases);
            Assert.True(expected == found, $"{name}: expected\n{expected}\nfound\n{found}");
        }

        public string Describe()
        {
            while (_keyspace.IsCompacting)
            {
                _keyspace.CompactStep(int.MaxValue);
            }

            KeyHash hash = _keyspace.HashKv(0);
            using RangeResult all = _keyspace.Range(new RangeRequest
            {
                Key = ByteString.CopyFrom(0),
                RangeEnd = ByteString.CopyFrom(0)
            });
            return $"{hash} {all.Count} {Convert.ToHexString(all.ToResponse().ToByteArray())}";
        }
    }
}
