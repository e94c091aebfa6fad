using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Text;

namespace Quorate.Replication.Background.Compaction;

/// <summary>The store that automatic compaction works on.</summary>
internal interface ICompactionTarget
{
    long Revision { get; }

    /// <summary>Whether this member must not compact, because only the leader does.</summary>
    bool IsPaused { get; }

    /// <summary>Compacts the history before a revision. Throws an <see cref="EtcdException"/> if that fails.</summary>
    Task CompactAsync(long revision, CancellationToken cancellation);

    void Log(LogLevel level, string message, params (string Key, object? Value)[] fields);

    /// <summary>Compacts and logs the outcome. Returns whether the history before the revision is gone afterwards.</summary>
    /// <param name="retention">The log field that says how much history this mode keeps.</param>
    internal sealed async Task<bool> TryCompactAsync(long revision, string mode, (string, object?) retention,
        TimeSpan retryInterval, TimeProvider time, CancellationToken cancellation)
    {
        (string, object?)[] fields = [("revision", revision), retention];
        Log(LogLevel.Info, $"starting auto {mode} compaction", fields);
        long start = time.GetTimestamp();
        try
        {
            await CompactAsync(revision, cancellation).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.Compacted)
        {
            // Another request has already compacted this revision.
        }
        catch (EtcdException error)
        {
            Log(LogLevel.Warn, $"failed auto {mode} compaction",
                [.. fields, ("retry-interval", GoDuration.Format(retryInterval)), ("error", error.Message)]);
            return false;
        }

        Log(LogLevel.Info, $"completed auto {mode} compaction", [.. fields, ("took", time.GetElapsedTime(start))]);
        return true;
    }
}
