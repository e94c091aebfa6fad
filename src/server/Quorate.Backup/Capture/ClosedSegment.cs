using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Backup.Stores;

namespace Quorate.Backup.Capture;

/// <summary>A complete segment that is not in the store yet.</summary>
/// <param name="End">The position at the end of the segment, which is its last record.</param>
/// <param name="Changes">The number of changes of keys in it.</param>
/// <param name="Overflow">The temporary file that holds the records if they are too large for memory; otherwise null.</param>
internal sealed record ClosedSegment(Segment Segment, Position End, long Changes, Stream Records, ScratchFile? Overflow)
    : IDisposable
{
    /// <summary>
    /// The approximate memory in bytes that a queued segment takes in addition to its records. For a quiet cluster, that is more
    /// than the records themselves.
    /// </summary>
    private const int Overhead = 4096;

    /// <summary>
    /// The bytes that the segment counts towards the limit of <c>SegmentQueue</c> while it waits to be written.
    /// </summary>
    public long Size { get; } = Records.Length + Overhead;

    /// <summary>Writes the segment to the store, and returns when the file is durable.</summary>
    /// <param name="isRetry">
    /// Whether an earlier attempt has failed. That attempt may have stored the file nonetheless, so an intact file with the same
    /// end position is then accepted, and a damaged one is replaced.
    /// </param>
    public void Write(IBackupStore store, string history, bool isRetry = false)
    {
        string name = $"{history}/{Segment.Name}";
        try
        {
            if (isRetry && StoredFileNames.TryOpen(store, name) is { } stored
                && End.Equals(RecordFile.Read(stored, store.PathOf(name), needsData: false).LastOrDefault()?.Position))
            {
                return;
            }
        }
        catch (DamagedBackupException)
        {
            store.Delete(name);
        }

        RecordFile.Write(store, name, Records);
    }

    public void Dispose() => ((IDisposable?)Overflow ?? Records).Dispose();
}
