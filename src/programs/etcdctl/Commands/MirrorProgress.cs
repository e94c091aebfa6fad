using Quorate.Client;

namespace Quorate.Etcdctl.Commands;

/// <summary>Finds the revision of the source that the destination of "make-mirror" has reached.</summary>
/// <remarks>
/// The source's revision also grows by writes outside the mirrored range, of which the watch says nothing. Old releases of etcd
/// report a watch's progress too early, and its proxy never does, so this class asks whether the range has changed instead.
/// </remarks>
internal sealed class MirrorProgress(EtcdClient source, KeyRange range, long revision, long keys)
{
    private volatile Position _applied = new(revision, keys);
    private (Position? Since, long Revision) _unchanged;

    /// <summary>The highest revision that <see cref="CheckAsync"/> has found.</summary>
    public long Reached { get; private set; }

    /// <param name="revision">The revision up to which the destination has all changes.</param>
    public static async Task<MirrorProgress> BeginAsync(EtcdClient source, KeyRange range, long revision)
    {
        var options = new RangeOptions { Limit = 1, KeysOnly = true, Revision = revision };
        RangeResult read =
            await source.AtAllowedRateAsync(() => source.RangeAsync(range, options), default).ConfigureAwait(false);
        return new(source, range, revision, read.Count);
    }

    /// <summary>Records the changes of one revision while they are written to the destination.</summary>
    public async Task TrackAsync(IGrouping<long, WatchEvent> changes, Func<Task> write)
    {
        long count = _applied.Keys - changes.Count(change => change.IsDelete)
            + changes.Count(change => !change.IsDelete && change.Pair.Version == 1);
        _applied = _applied with { IsWriting = true };
        await write().ConfigureAwait(false);
        _applied = new(changes.Key, count);
    }

    /// <summary>
    /// Advances <see cref="Reached"/>. A range also looks unchanged if keys were created and deleted again, although the mirror
    /// has yet to repeat that. So an answer counts only at the next check, and only if the mirror has had nothing to do since.
    /// </summary>
    public async Task CheckAsync(CancellationToken cancellation)
    {
        Position applied = _applied;
        bool isIdle = ReferenceEquals(applied, _unchanged.Since) && !applied.IsWriting;
        Reached = Math.Max(Reached, isIdle ? _unchanged.Revision : applied.Revision);
        _unchanged = (applied, await CacheProgressCheck
            .FindUnchangedAsync(source, range, applied.Revision, applied.Keys, cancellation).ConfigureAwait(false));
    }

    /// <summary>Prints the revision whenever it has grown, until cancelled. A failed check does not end the mirror.</summary>
    public async Task ReportAsync(TimeSpan interval, Action<string> print, CancellationToken cancellation)
    {
        for (long printed = 0; ; printed = Reached)
        {
            try
            {
                await CheckAsync(cancellation).ConfigureAwait(false);
            }
            catch (EtcdException error)
            {
                await Console.Error.WriteLineAsync($"Warning: cannot ask the source for its revision: {error.Message}")
                    .ConfigureAwait(false);
            }

            if (Reached > printed)
            {
                print($"Reached revision {Reached} of the source");
            }

            await Task.Delay(interval, cancellation).ConfigureAwait(false);
        }
    }

    /// <param name="Keys">The number of keys in the source's range at that revision.</param>
    /// <param name="IsWriting">Whether later changes are being written.</param>
    private sealed record Position(long Revision, long Keys, bool IsWriting = false);
}
