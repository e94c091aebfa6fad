using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Protocol;

namespace Quorate.Backup.Capture;

/// <summary>The result of checking whether a cluster continues the newest series of a backup.</summary>
/// <param name="Position">The position from which the series continues; null if it cannot be continued.</param>
/// <param name="Reason">Why the series cannot be continued.</param>
/// <param name="IsUnexpected">
/// Whether the cluster contradicts the series, for example after a restore. It is false if the series can be continued, does not
/// exist or is damaged, or if there is merely a gap between it and the cluster.
/// </param>
internal sealed record SeriesResumeDecision(Position? Position, string Reason = "", bool IsUnexpected = false)
{
    private const string Restored = "it was restored from an older state, or has lost its data";

    /// <summary>
    /// A rise of the term by this much is taken as a sign of a restore, and so is such a rise of the revision if the end of the
    /// series is compacted. The first restore or recovery raises both by at least a billion, and a cluster is very
    /// unlikely to advance half as far by itself. A second one adds only the time since the first.
    /// </summary>
    private const long RaisedByRestore = 500_000_000;

    /// <summary>What the clock adds to the term of a restore in a second. Elections take more than a day for as much.</summary>
    private const long RaisedBySecond = 100_000;

    /// <param name="head">The header of a current response, with the cluster's id, revision and term.</param>
    /// <exception cref="EtcdException">The member was lost, or refuses.</exception>
    public static Task<SeriesResumeDecision> FindAsync(BackupSeries? series, SourceMember source, ResponseHeader head,
        CancellationToken cancellation) => series is null
        ? Task.FromResult(new SeriesResumeDecision(null, "there is no backup yet"))
        : FindAsync(series.Head.ClusterId, series.End, () => ReadEnd(series), source, head, cancellation);

    /// <summary>
    /// Checks whether the cluster continues the series that is open in memory. Unlike the overload for a stored series, it does
    /// not read the store.
    /// </summary>
    public static Task<SeriesResumeDecision> FindAsync(OpenSeries series, SourceMember source, ResponseHeader head,
        CancellationToken cancellation) =>
        FindAsync(series.Head.ClusterId, series.End.Revision, series.End.Clone, source, head, cancellation);

    private static async Task<SeriesResumeDecision> FindAsync(ulong cluster, long end, Func<Position> readEnd,
        SourceMember source,
        ResponseHeader head, CancellationToken cancellation)
    {
        if (cluster != 0 && cluster != head.ClusterId)
        {
            return Unexpected($"the cluster is {head.ClusterId:x} now, and was {cluster:x}");
        }

        if (head.Revision < end)
        {
            return Unexpected($"the cluster is at revision {head.Revision}, and was at {end}: {Restored}");
        }

        try
        {
            return await CompareAsync(readEnd(), source, head, cancellation).ConfigureAwait(false);
        }
        catch (DamagedBackupException error)
        {
            return new SeriesResumeDecision(null, error.Message);
        }
    }

    private static async Task<SeriesResumeDecision> CompareAsync(Position position, SourceMember source, ResponseHeader head,
        CancellationToken cancellation)
    {
        if (head.RaftTerm < position.Term)
        {
            return Unexpected($"the cluster's term is lower than it was: {Restored}");
        }

        if (position.Term > 0 && head.RaftTerm - position.Term >= RaisedByRestore)
        {
            return Unexpected($"the cluster is in term {head.RaftTerm}, and was in {position.Term}: it was restored");
        }

        // Read the lineage first, so that the series never takes that of a cluster which has replaced the compared one.
        ulong lineage = await source.ReadLineageAsync(cancellation).ConfigureAwait(false);
        try
        {
            if (!await source.HasAsync(position.Sample, position.Revision, cancellation).ConfigureAwait(false))
            {
                return Unexpected($"the cluster has other keys at revision {position.Revision} than it had: {Restored}");
            }

            if (!position.Sample.HasCount)
            {
                position.Sample.Count = await source.CountKeysAsync(position.Revision, cancellation).ConfigureAwait(false);
            }
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.Compacted)
        {
            return JudgeGap(position, head, await source.ReadLineageAsync(cancellation).ConfigureAwait(false));
        }

        // The cluster has all that the series has, so even a new lineage continues it, as after a lossless forced start.
        if (lineage != 0)
        {
            position.Lineage = lineage;
        }

        return new SeriesResumeDecision(position);
    }

    /// <summary>Tells a compaction from a restore or a recovery, which also marks the end of the series as compacted.</summary>
    internal static SeriesResumeDecision JudgeGap(Position end, ResponseHeader head, ulong lineage)
    {
        if (head.Revision - end.Revision >= RaisedByRestore)
        {
            return Unexpected($"the cluster is at revision {head.Revision}, and was at {end.Revision}: it was restored");
        }

        // Go etcd has no lineage, so there only the term shows that a restored cluster was restored again.
        if (end.Term >= RaisedByRestore && head.RaftTerm - end.Term >= RaisedBySecond)
        {
            return Unexpected($"the cluster is in term {head.RaftTerm}, and was in {end.Term}: it was restored");
        }

        if (lineage != 0 && end.Lineage != 0 && lineage != end.Lineage)
        {
            return Unexpected($"the cluster has a new lineage, and no longer has revision {end.Revision}: it was restored or "
                + "recovered");
        }

        return new SeriesResumeDecision(null, $"the cluster has compacted what comes after revision {end.Revision}");
    }

    private static SeriesResumeDecision Unexpected(string reason) => new(null, reason, IsUnexpected: true);

    private static Position ReadEnd(BackupSeries series)
    {
        Position position = series.MissingEnd is { } missing
            ? throw new DamagedBackupException(series.Path, missing)
            : series.ReadEnd().Position;
        if (series.Bases is [.., var newest])
        {
            position.Base = newest.Name;
            if (series.LastNumber == 0 && position.Sample.Keys.Count == 0 && newest.Revision == position.Revision)
            {
                // Files of the old format record no sample, and this series has no change after its snapshot from which to
                // compute one. So take the sample from the snapshot itself.
                using var file = ScratchFile.Create(series.Store, SnapshotSummary.SizeOf(series, newest));
                SnapshotSummary.Copy(series, newest, file.Stream, (_, _, _) => { });
                position.Sample = SnapshotSummary.Read(file, series.PathOf(newest.Name)).Sample;
            }
        }

        return position;
    }
}
