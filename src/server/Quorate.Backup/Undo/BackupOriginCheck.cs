using Quorate.Admin.Plans;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Backup.Undo;

/// <summary>Checks that a series of a backup was recorded from a given running cluster, and not from another one.</summary>
internal static class BackupOriginCheck
{
    /// <param name="head">
    /// The header of a response of the cluster. It must have been received after the backup's files were listed, or the backup
    /// could have a later revision than the header even though it belongs to this cluster.
    /// </param>
    /// <exception cref="OtherClusterException">The cluster's id, revision or keys contradict the series.</exception>
    public static async Task CheckAsync(BackupSeries history, LivePrefixClient live, ResponseHeader head,
        CancellationToken cancellation)
    {
        if (history.Head.ClusterId != head.ClusterId)
        {
            throw new OtherClusterException(
                $"its cluster has the ID {history.Head.ClusterId:x}, and this one {head.ClusterId:x}");
        }

        if (history.End > head.Revision)
        {
            throw new OtherClusterException($"it has revision {history.End}, and this cluster is only at {head.Revision}");
        }

        // Compare some keys as well, because clusters that were started with the same flags have the same ID.
        Position end = ReadEnd(history);
        long revision = await live.HasAsync(end.Revision, cancellation).ConfigureAwait(false) ? end.Revision : 0;
        foreach (SampledKey sample in end.Sample?.Keys ?? [])
        {
            try
            {
                KeyValue? pair = await live.ReadKeyAsync(sample.Key, revision, cancellation).ConfigureAwait(false);
                if ((revision > 0 || pair?.ModRevision <= end.Revision) && ClusterFingerprint.Digest(pair) != sample.Digest)
                {
                    throw OtherClusterException.ForKey(sample.Key, end.Revision);
                }
            }
            catch (EtcdException error) when (error.Kind is EtcdErrorKind.PermissionDenied or EtcdErrorKind.Compacted)
            {
                // This key cannot be read, so it proves nothing. The undo plan later compares the keys of its prefix too.
            }
        }
    }

    /// <summary>
    /// Returns the position at the end of a series, or an empty one if that end is damaged. Damage there must not prevent the use
    /// of an earlier state.
    /// </summary>
    private static Position ReadEnd(BackupSeries history)
    {
        try
        {
            return history.ReadEnd().Position;
        }
        catch (DamagedBackupException)
        {
            return new Position();
        }
    }
}
