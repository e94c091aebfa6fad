using Quorate.Raft.Messages;
using Quorate.Simulation.Disks;
using Quorate.Storage.Wal;

namespace Quorate.Storage.Tests.Crashes;

/// <summary>
/// Creates a WAL and snapshot files and writes many segments, with a simulated crash before every disk operation.
/// </summary>
public sealed class LogCrashes
{
    private const string Log = "/data/wal";
    private const string Snapshots = "/data/snap";
    private const long Segment = 16 * 1024;

    /// <summary>The recovered WAL must also contain no record that was never written.</summary>
    [Fact]
    public void The_WAL_keeps_all_synced_records_after_a_crash_at_any_disk_operation()
    {
        var disk = new SimulatedDisk(3);
        int count = Run(disk);
        Assert.InRange(count, 2_000, int.MaxValue);
        TestContext.Current.TestOutputHelper?.WriteLine($"{count} crashes");
    }

    [Fact]
    public void The_WAL_crash_test_detects_data_loss_on_a_disk_that_ignores_syncs() =>
        Assert.ThrowsAny<Exception>(() => Run(new SimulatedDisk(3) { LiesAboutSync = true }));

    private static int Run(SimulatedDisk disk)
    {
        var random = new Random(3);
        SimulatedFileSystem files = disk.Mount();
        files.CreateDirectory("/data");
        files.SyncDirectory("/");
        files.CreateDirectory(Snapshots);
        files.SyncDirectory("/data");
        var snapshots = new SnapshotFiles(files, Snapshots);
        var written = new History();
        using var crashes = new EveryCrash(disk, written.Check);
        using WriteAheadLog log = WriteAheadLog.Create(files, Log, [1, 2, 3], segmentLimit: Segment);
        written.IsMade = true;
        for (int round = 1; round <= 150; round++)
        {
            Entry[] entries = written.Grow(random);
            HardState? state = random.Next(2) == 0 || round % 10 == 9 ? written.State() : null;
            log.Append(state, entries);
            if (random.Next(3) > 0)
            {
                log.Sync();
                written.Synced();
            }

            if (round % 10 == 9)
            {
                log.Sync();
                written.Synced();
                Snapshot snapshot = written.Snapshot();
                snapshots.Save(snapshot);
                written.BeginRecord(snapshot.Metadata);
                log.SaveSnapshot(new WalSnapshot(snapshot.Metadata.Index, snapshot.Metadata.Term, snapshot.Metadata.ConfState));
                written.Recorded();
                log.ReleaseTo(snapshot.Metadata.Index);
                WriteAheadLog.Purge(files, Log, 2);
                snapshots.Purge(2);
            }
        }

        return crashes.Count;
    }

    /// <summary>Tracks every record written to the WAL, and how many of them were synced and so must survive a crash.</summary>
    private sealed class History
    {
        private readonly List<object> _records = [];
        private int _synced;
        private ulong _last;
        private ulong _term = 1;
        private SnapshotMetadata? _recorded;
        private SnapshotMetadata? _recording;

        public bool IsMade { get; set; }

        public Entry[] Grow(Random random)
        {
            _term += (ulong)random.Next(6) / 5;

            // Sometimes overwrite the tail of the log, as a new leader does. Entries that a snapshot covers are never
            // overwritten.
            ulong least = (_recorded?.Index ?? 0) + 1;
            ulong first = random.Next(5) == 0 ? Math.Max(least, _last - Math.Min(_last, (ulong)random.Next(4))) : _last + 1;
            var entries = new Entry[random.Next(1, 5)];
            for (int index = 0; index < entries.Length; index++)
            {
                var data = new byte[random.Next(2) == 0 ? random.Next(40) : random.Next(2_000)];
                if (random.Next(4) > 0)
                {
                    random.NextBytes(data);
                }

                entries[index] = new Entry(_term, first + (ulong)index, EntryType.Normal, data);
            }

            _last = entries[^1].Index;
            _records.AddRange(entries.Cast<object>());
            return entries;
        }

        public HardState State()
        {
            var state = new HardState(_term, 1, _last);
            _records.Add(state);
            return state;
        }

        public Snapshot Snapshot() => new(new SnapshotMetadata(_last, _term, new ConfState { Voters = [1] }), new byte[100]);

        public void Synced() => _synced = _records.Count;

        public void BeginRecord(SnapshotMetadata snapshot) => _recording = snapshot;

        public void Recorded() => _recorded = _recording;

        public string Check(SimulatedFileSystem files, string name)
        {
            if (!WriteAheadLog.Exists(files, Log))
            {
                Assert.False(IsMade, name);
                return "";
            }

            WalSnapshot start = WriteAheadLog.Snapshots(files, Log).MaxBy(snapshot => snapshot.Index);
            Assert.True(start.Index == (_recorded?.Index ?? 0)
                || start.Index == _recording?.Index, $"{name}: snapshot {start.Index}");
            if (start.Index > 0)
            {
                Assert.Equal(start.Index, new SnapshotFiles(files, Snapshots).LoadNewest([start])?.Metadata.Index);
            }

            (WriteAheadLog log, WalContents contents) = WriteAheadLog.Open(files, Log, start, segmentLimit: Segment);
            log.Dispose();
            string found = Describe(contents.Entries, contents.HardState);
            for (int count = _synced; count <= _records.Count; count++)
            {
                if (found == Fold(count, start.Index))
                {
                    return found;
                }
            }

            throw new Xunit.Sdk.XunitException($"{name}: {found} is no continuation of {Fold(_synced, start.Index)}");
        }

        private string Fold(int count, ulong after)
        {
            var entries = new List<Entry>();
            HardState state = default;
            foreach (object record in _records.Take(count))
            {
                if (record is not Entry entry)
                {
                    state = (HardState)record;
                }
                else
                {
                    entries.RemoveAll(old => old.Index >= entry.Index);
                    if (entry.Index > after)
                    {
                        entries.Add(entry);
                    }
                }
            }

            return Describe(entries, state);
        }

        private static string Describe(List<Entry> entries, HardState state) =>
            $"{state}: " + string.Join(' ', entries.Select(entry =>
                $"{entry.Index}@{entry.Term}:{entry.Data.Length}:{Storage.Files.Crc32C.Update(0, entry.Data.Span):x}"));
    }
}
