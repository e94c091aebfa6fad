using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Restore;
using Quorate.Mvcc.Backing;
using Quorate.Protocol.KeyValues;
using Quorate.Storage;
using Quorate.Storage.Bolt;
using Quorate.Storage.Schema;

namespace Quorate.Backup.Verification;

/// <summary>
/// Reads every byte of a series, checks that no file is missing, and compares what a restore would make with the hashes that the
/// cluster reported while the series was recorded.
/// </summary>
internal sealed class SeriesCheck
{
    private readonly BackupSeries _series;
    private readonly ProgressCallback _progress;
    private readonly List<string> _faults = [];
    private readonly List<ClusterHash> _hashes = [];
    private readonly HashSet<string> _namedBases = [];

    private SeriesCheck(BackupSeries series, ProgressCallback progress) => (_series, _progress) = (series, progress);

    /// <summary>A message for each damaged or missing file, each gap and each hash that differs.</summary>
    public IReadOnlyList<string> Faults => [.. _faults.Distinct()];

    /// <summary>
    /// The last revision at which the replayed backup had the same hash as the cluster had reported; 0 if there is none.
    /// </summary>
    public long MatchedRevision { get; private set; }

    /// <exception cref="IOException">The store fails, or there is no room for a temporary database.</exception>
    public static SeriesCheck Run(BackupSeries series, ProgressCallback progress)
    {
        var check = new SeriesCheck(series, progress);
        check.CheckSegments();
        HashSet<string> done = [.. series.Segments.Select(segment => segment.Name), .. series.Bases.Select(file => file.Name)];
        foreach (string name in series.Current.Where(name => !done.Contains(name) && IsOfRecords(name)))
        {
            check.Try(() => _ = series.Read(name).Count());
        }

        check._faults.AddRange(check._namedBases
            .Where(name => name.Length > 0 && !series.Files.ContainsKey(name)
                && !series.Expiries.Any(expiry => expiry.Covers(name)))
            .Select(name => $"{series.PathOf(name)} is missing"));
        for (int index = 0; index < series.Bases.Count; index++)
        {
            check.Try(() => check.CheckBase(index));
        }

        return check;
    }

    private static bool IsOfRecords(string name) => BaseSnapshotName.Parse(name) is not null
        || FileNames.Parse(name).Word is FileNames.Changes or FileNames.Stopped or FileNames.Expired or FileNames.Accepted;

    private void Try(Action check)
    {
        try
        {
            check();
        }
        catch (DamagedBackupException error)
        {
            _faults.Add(error.Message);
        }
    }

    private void CheckSegments()
    {
        if (_series.MissingEnd is { } missing)
        {
            _faults.Add($"{_series.Path}: {missing}");
        }

        // Look for gaps only from the oldest base snapshot on, because no restore needs earlier segments. Without a base
        // snapshot, these start values are so high that no gap is reported.
        BaseSnapshotName first = _series.Bases is [var oldest, ..] ? oldest
            : new BaseSnapshotName(long.MaxValue, _series.LastNumber);
        (long revision, int number) = (first.Revision, Math.Max(first.Number - 1, 0));
        long total = _series.Segments.Sum(segment => _series.Files[segment.Name]), done = 0;
        foreach ((Segment segment, IEnumerable<Record> records) in _series.Read(_series.Segments))
        {
            if (segment.After > revision)
            {
                _faults.Add($"{_series.Path}: gap: revisions {revision + 1} to {segment.After} are missing");
            }
            else if (segment.Number > number + 1)
            {
                _faults.Add($"{_series.Path}: gap: segments before {segment.Name} are missing");
            }

            (revision, number) = (Math.Max(revision, segment.Through), Math.Max(number, segment.Number));
            Try(() => CheckSegment(segment, records));
            _progress($"reading the segments of {_series.Name}", done += _series.Files[segment.Name], total);
        }
    }

    private void CheckSegment(Segment segment, IEnumerable<Record> records)
    {
        string path = _series.PathOf(segment.Name);
        long revision = segment.After;
        var others = new List<Record>();
        foreach (Record record in records)
        {
            foreach (Event change in record.Changes?.Events ?? [])
            {
                long next = change.Kv.ModRevision;
                revision = next == revision + 1 || (next == revision && revision > segment.After) ? next
                    : throw new DamagedBackupException(path, $"revision {next} follows {revision}");
            }

            if (record is { Head: not null } or { Hash: not null } or { Position: not null })
            {
                others.Add(record);
            }
        }

        if (others is not [{ Head: { } head }, ..] || head.ClusterId != _series.Head.ClusterId || head.After != segment.After
            || revision != segment.Through)
        {
            throw new DamagedBackupException(path, "it is from another cluster, or its revisions do not match its name");
        }

        _hashes.AddRange(others.Select(record => record.Hash).OfType<ClusterHash>());
        _namedBases.UnionWith(others.Select(record => record.Position?.Base).OfType<string>());
    }

    private void CheckBase(int index)
    {
        BaseSnapshotName file = _series.Bases[index];
        string path = _series.PathOf(file.Name);
        if (!_series.Files.ContainsKey(file.InfoName))
        {
            _faults.Add($"{_series.PathOf(file.InfoName)} is missing: when the snapshot was taken is unknown");
        }

        using var scratch = ScratchFile.Create(_series.Store, SnapshotSummary.SizeOf(_series, file));
        SnapshotSummary.Copy(_series, file, scratch.Stream, _progress);
        _progress($"checking {file.Name}");
        try
        {
            using Backend backend = Backend.Open(scratch.Files, scratch.Path, new BoltOptions { UnsafeNoSync = true });
            long compacted;
            using (BoltReadTransaction transaction = backend.BeginCopy())
            {
                long found = SnapshotSummary.Read(transaction, path).Revision;
                compacted = found == file.Revision ? SnapshotSummary.Compacted(transaction)
                    : throw new DamagedBackupException(path, $"it has revision {found}");
            }

            // Prefer the first hash at or after the next base snapshot, because it covers all changes that are ever replayed on
            // this snapshot. If there is no such hash, use the latest one.
            long next = index + 1 < _series.Bases.Count ? _series.Bases[index + 1].Revision : long.MaxValue;
            ClusterHash[] usable =
                [.. _hashes.Where(hash => hash.Revision >= file.Revision && Math.Max(hash.CompactRevision, 0) >= compacted)];
            if ((usable.FirstOrDefault(hash => hash.Revision >= next) ?? usable.LastOrDefault()) is { } chosen)
            {
                Compare(file, backend, chosen);
            }
        }
        catch (StorageException error)
        {
            throw new DamagedBackupException(path, error.Message);
        }
    }

    private void Compare(BaseSnapshotName file, Backend backend, ClusterHash expected)
    {
        try
        {
            ChangeReplay.Run(_series, file, expected.Revision, keptFrom: expected.CompactRevision, backend, null, _progress);
        }
        catch (DamagedBackupException) when (_faults.Count > 0)
        {
            // A fault was reported already, usually this same damage, which CheckSegments has found before.
            return;
        }

        _progress($"computing the hash of revision {expected.Revision}");
        using BoltReadTransaction transaction = backend.BeginCopy();
        uint? hash = HashKvCalculator.Compute(transaction.Bucket(Buckets.Key)!, expected);
        if (hash == expected.Hash)
        {
            MatchedRevision = expected.Revision;
        }
        else if (hash is not null)
        {
            _faults.Add($"{_series.PathOf(file.Name)} and the changes after it have the hash {hash} at revision "
                + $"{expected.Revision}, but the cluster had {expected.Hash}: "
                + "they are from different cluster lineages, or a member had wrong data");
        }
    }
}
