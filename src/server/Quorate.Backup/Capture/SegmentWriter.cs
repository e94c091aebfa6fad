using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Stores;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Capture;

/// <summary>
/// Collects the changes and other records of a cluster into segments. After an <see cref="IOException"/> from its temporary file,
/// the writer must not be used again. The segments that it has already closed stay valid.
/// </summary>
/// <param name="head">The header record of each segment. The writer adds the revision after which the segment begins.</param>
/// <param name="position">The position at the end of the series so far, or at its start if it is new.</param>
/// <param name="number">The number of the last segment of the series; 0 if there is none.</param>
internal sealed class SegmentWriter(IBackupStore store, FileHead head, Position position, int number, BackupTime start)
    : IDisposable
{
    /// <summary>The size in bytes at which a segment counts as full and should be saved.</summary>
    private const long FullLength = 16 << 20;

    /// <summary>
    /// The host's clock counts as set only if it deviates from the steady clock by more than this many milliseconds between two
    /// records.
    /// </summary>
    private const long SmallCorrection = 1000;

    /// <summary>
    /// The size in bytes beyond which a segment moves to a temporary file. It is at most a twelfth of the available memory,
    /// because a buffer that grows by doubling can briefly take up to six times the size of its content.
    /// </summary>
    private static readonly long s_mostInMemory = Math.Min(2 * FullLength, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 12);

    private Stream _records = new MemoryStream();
    private ScratchFile? _overflow;
    private Sample _sample = position.Sample;
    private BackupTime _from = start;
    private BackupTime _last = start;
    private long _after = position.Revision;
    private int _number = number;
    private long _changes;
    private long _wholeLength;
    private long _partial;
    private long _partialChanges;

    public FileHead Head => head;

    /// <summary>
    /// The position that is saved at the end of each segment. The writer advances its revision and its sample; the caller sets
    /// the other fields.
    /// </summary>
    public Position Position => position;

    /// <summary>The last revision of which all changes were added.</summary>
    public long Revision => position.Revision;

    public bool IsEmpty => _records.Length == 0;

    public bool IsFull => _records.Length >= FullLength;

    /// <summary>
    /// Whether the last revision that was added is complete. The watch may deliver a large revision in fragments, and this is
    /// false while further fragments are still to come.
    /// </summary>
    public bool IsWhole => _partial == 0;

    /// <summary>
    /// Whether the host's clock has jumped against the steady clock since the last record. Until the segment is closed, further
    /// records then get the time that the clock would have shown without the jump.
    /// </summary>
    public bool WasClockSet(BackupTime now) => Math.Abs(now.Wall - _last.Wall - (now.Steady - _last.Steady)) > SmallCorrection;

    /// <summary>Adds changes, in the order in which the cluster sent them.</summary>
    /// <param name="events">At least one event. None may belong to a revision that is already complete.</param>
    /// <param name="isWhole">True if no more changes of the last event's revision follow.</param>
    /// <param name="notBefore">
    /// If the changes arrive late, the earliest time at which they may have been made, in milliseconds since 1970; otherwise 0.
    /// </param>
    /// <exception cref="SeriesLostException">A revision is missing.</exception>
    public void Add(ArraySegment<Event> events, bool isWhole, BackupTime now, long notBefore)
    {
        long last = events[^1].Kv.ModRevision;
        int whole = events.Count;
        while (!isWhole && whole > 0 && events[whole - 1].Kv.ModRevision == last)
        {
            whole--;
        }

        CheckOrder(events);
        if (_partial > 0 && events[0].Kv.ModRevision > _partial)
        {
            EndRevision(_partial);
        }

        if (whole > 0)
        {
            Write(events[..whole], now, notBefore);
            EndRevision(events[whole - 1].Kv.ModRevision);
        }

        if (whole < events.Count)
        {
            Write(events[whole..], now, notBefore);
            _partial = last;
        }
    }

    /// <summary>Adds a record that is not a change of keys, such as a lease or a hash.</summary>
    /// <param name="accountRows">
    /// Encoded rows of users and roles that become part of the record, or null; see <see cref="RecordFile.Append"/>.
    /// </param>
    public void Add(Record record, BackupTime now, Stream? accountRows = null)
    {
        Append(record, now, accountRows);
        _wholeLength = IsWhole ? _records.Length : _wholeLength;
    }

    /// <summary>Removes the changes of an incomplete last revision, because the rest of it will not arrive.</summary>
    public void DropPartialRevision()
    {
        _records.SetLength(_wholeLength);
        (_partial, _partialChanges) = (0, 0);
    }

    /// <summary>Ends the segment, and begins the next. It must not be called in the middle of a revision.</summary>
    public ClosedSegment Close(BackupTime now)
    {
        long sinceLast = now.Steady - _last.Steady;
        bool wasClockSet = WasClockSet(now);
        Append(new Record { Position = position }, now);
        var segment = new Segment(_after, Revision, ++_number, _from.Wall, _last.Wall);
        Stream records = _records is MemoryStream held ? new NativeMemoryStream(held.GetBuffer().AsSpan(0, (int)held.Length))
            : _records;
        var closed = new ClosedSegment(segment, position.Clone(), _changes, records, _overflow);
        (_after, _changes, _wholeLength) = (Revision, 0, 0);

        // If the host's clock was set, it is unknown at which moment since the last record that happened. So the next segment
        // also covers the period since that record, by the new setting of the clock.
        _from = _last = wasClockSet ? new BackupTime(Math.Max(now.Wall - sinceLast, 0), now.Steady - sinceLast) : _last;
        if (_overflow is not null)
        {
            (_records, _overflow) = (new MemoryStream(), null);
        }

        _records.SetLength(0);
        return closed;
    }

    public void Dispose() => ((IDisposable?)_overflow ?? _records).Dispose();

    private void CheckOrder(ArraySegment<Event> events)
    {
        long at = Math.Max(Revision, _partial);
        foreach (Event change in events)
        {
            if (change.Kv.ModRevision != at && change.Kv.ModRevision != at + 1)
            {
                throw new SeriesLostException($"the cluster sent revision {change.Kv.ModRevision} after {at}");
            }

            at = change.Kv.ModRevision;
        }
    }

    private void Write(ArraySegment<Event> events, BackupTime now, long notBefore)
    {
        Append(new Record { Changes = new Changes { Events = { events }, NotBefore = notBefore } }, now);
        _sample = ClusterFingerprint.After(IsWhole ? position.Sample : _sample, events);
        _partialChanges += events.Count;
    }

    private void EndRevision(long revision)
    {
        (position.Revision, position.Sample, _wholeLength) = (revision, _sample, _records.Length);
        (_changes, _partialChanges, _partial) = (_changes + _partialChanges, 0, 0);
    }

    /// <summary>
    /// Appends a record, stamped with the given time. The host's time in that stamp is adjusted so that it neither goes back nor
    /// jumps within a segment, even if the host's clock is set.
    /// </summary>
    private void Append(Record record, BackupTime now, Stream? accountRows = null)
    {
        if (IsEmpty)
        {
            RecordFile.Append(_records, _from.Mark(new Record { Head = new FileHead(head) { After = _after } }));
        }

        long length = _records.Length + record.CalculateSize() + (accountRows?.Length ?? 0);
        if (_overflow is null && length > s_mostInMemory)
        {
            // Continue in a temporary file. A segment cannot end inside a revision, and one revision can be of any size, such as
            // the deletion of all keys.
            _overflow = ScratchFile.Create(store, length);
            ((MemoryStream)_records).WriteTo(_overflow.Stream);
            _records = _overflow.Stream;
        }

        _last = now with { Wall = WasClockSet(now) ? _last.Wall + now.Steady - _last.Steady : Math.Max(now.Wall, _last.Wall) };
        RecordFile.Append(_records, _last.Mark(record), accountRows);
    }
}
