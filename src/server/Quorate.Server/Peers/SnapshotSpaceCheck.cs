using Quorate.Diagnostics.Text;
using Quorate.Storage.Files;

namespace Quorate.Server.Peers;

/// <summary>
/// Refuses a leader's database before its transfer if the disk has no space for it. The caller handles one transfer at a time.
/// </summary>
internal sealed class SnapshotSpaceCheck(IFileSystem files, string directory, TimeProvider time)
{
    /// <summary>
    /// After a transfer has filled the disk, the next one needs this many more free bytes than the failed one had at its start,
    /// unless its announced size is clearly smaller than that space.
    /// </summary>
    private const long Step = 16 << 20;

    /// <summary>
    /// A disk may hold more than it reports, if it compresses or has space reserved for root. So a transfer is allowed anyway
    /// once transfers have been refused for this long. If one has filled the disk since the last success,
    /// <see cref="s_laterTrials"/> applies instead.
    /// </summary>
    private static readonly TimeSpan s_firstTrial = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan s_laterTrials = TimeSpan.FromMinutes(15);

    private long _freeAtStart;
    private long _provenNeed;
    private long _refusedSince;
    private volatile string? _refusal;

    /// <summary>
    /// Why the last call of <see cref="TryBegin"/> refused a transfer; null if it allowed one, or was never called.
    /// </summary>
    public string? Refusal => _refusal;

    /// <summary>Returns whether a transfer may begin.</summary>
    /// <param name="size">The size of the database in bytes; 0 if the sender does not announce it. Go etcd never does.</param>
    public bool TryBegin(long size)
    {
        long free = FreeSpace(), needed = size > 0 && size < _provenNeed - (2 * Step) ? size : Math.Max(size, _provenNeed);
        _refusedSince = _refusal is null ? time.GetTimestamp() : _refusedSince;
        if (free >= needed || time.GetElapsedTime(_refusedSince) >= (_provenNeed == 0 ? s_firstTrial : s_laterTrials))
        {
            (_freeAtStart, _refusal) = (free, null);
            return true;
        }

        _refusal = $"no space for the leader's database: it needs at least {ByteSize.Format(needed)}, and {directory} has "
            + $"{ByteSize.Format(free)} free; free some space, or replace this member";
        return false;
    }

    /// <summary>
    /// Records the outcome of a transfer. If it has filled the disk, later ones need more free space than it had. A success
    /// removes that requirement.
    /// </summary>
    /// <param name="error">Null if the database was stored.</param>
    public void End(Exception? error)
    {
        _provenNeed = error is null ? 0 : _provenNeed;
        for (; error is not null; error = error.InnerException)
        {
            _provenNeed = FileErrors.IsDiskFull(error) ? _freeAtStart + Step : _provenNeed;
        }
    }

    private long FreeSpace()
    {
        try
        {
            return Math.Clamp(files.FreeSpace(directory), 0, SnapshotPreCopyReceiver.MaxSize)
                + ((files as DiskFullRetryFileSystem)?.Space.Lendable ?? 0);
        }
        catch (IOException)
        {
            return SnapshotPreCopyReceiver.MaxSize;
        }
    }
}
