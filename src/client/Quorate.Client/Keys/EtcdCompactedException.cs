using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// The requested history was removed by a compaction or a restore. Read the current state and watch from its revision on, for
/// example with <see cref="EtcdClient.ReadAndWatchAsync(KeyRange, WatchOptions?, CancellationToken)"/>. An
/// <see cref="EtcdCache"/> does that by itself.
/// </summary>
/// <param name="compactRevision">The oldest revision that still exists; 0 if it is unknown.</param>
/// <param name="innerException">The error of the call; null if there is none, as when a member cancelled a watch.</param>
public sealed class EtcdCompactedException(long compactRevision, Exception? innerException)
    : EtcdException(EtcdErrors.Compacted.Code, EtcdErrors.Compacted.Message, innerException)
{
    public EtcdCompactedException(long compactRevision)
        : this(compactRevision, null)
    {
    }

    /// <summary>The oldest revision that still exists; 0 if it is unknown.</summary>
    public long CompactRevision => compactRevision;
}
