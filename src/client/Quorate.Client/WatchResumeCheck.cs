using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// Remembers the cluster id and the revisions that a watch has seen, and uses them to decide whether the watch can resume without
/// a gap after a restore or a compaction.
/// </summary>
internal sealed class WatchResumeCheck(EtcdClient client, KeyRange range)
{
    private ulong _cluster;
    private long _revision;
    private bool _isStarted;

    /// <summary>
    /// The revision of the watched key's last known change: 0 if the key was missing at the start and has had no event since, and
    /// null if nothing is known. Only watches on a single key use it.
    /// </summary>
    private long? _changedAt;

    public void Record(WatchResponse response)
    {
        _cluster = response.Header.ClusterId != 0 ? response.Header.ClusterId : _cluster;

        // When etcd's proxy merges a new watch with one that it already has, the confirmation (Created) carries the next
        // revision, which the cluster has not reached yet. Subtract one, or a later confirmation could look like a restore.
        _revision = Math.Max(_revision, response.Header.Revision - (response.Created ? 1 : 0));
        if (response.Events.Count > 0)
        {
            _changedAt = Math.Max(_changedAt ?? 0, response.Events[^1].Kv.ModRevision);
        }
    }

    /// <summary>
    /// Returns true if the member that has confirmed a resumed watch belongs to another cluster, or if the cluster's revision has
    /// gone back, as after a restore. For the first confirmation it returns false, and only looks up the last change of a single
    /// key.
    /// </summary>
    /// <exception cref="EtcdException">No member can tell the current revision now.</exception>
    public async Task<bool> IsReplacedAsync(ResponseHeader confirmation, CancellationToken cancellation)
    {
        if (!_isStarted)
        {
            _isStarted = true;
            _changedAt = range.End.IsEmpty
                ? await FindLastChangeAsync(confirmation.Revision, cancellation).ConfigureAwait(false) : null;
            return false;
        }

        bool isOtherCluster = _cluster != 0 && confirmation.ClusterId != 0 && confirmation.ClusterId != _cluster;
        if (!isOtherCluster && !(confirmation.Revision < _revision && await HasGoneBackAsync(cancellation).ConfigureAwait(false)))
        {
            return false;
        }

        client.Connection.Log.ClusterRestored(confirmation.Revision, _revision);
        return true;
    }

    /// <summary>
    /// Returns the revision at which a watch can continue although its next revision, <paramref name="next"/>, was compacted;
    /// null if it cannot. It can continue only if it watches a single key that exists at the compacted revision and was last
    /// changed before <paramref name="next"/>, because the removed history then has no event for that key. For a range, or a key
    /// known to have been missing, a deletion could have been missed. A last change before <c>_changedAt</c> is refused too: it
    /// comes from a restore, which marks the history as compacted to end the watches.
    /// </summary>
    public async Task<long?> SkipCompactionAsync(long next, long compacted, CancellationToken cancellation)
    {
        if (!range.End.IsEmpty || _changedAt == 0)
        {
            return null;
        }

        try
        {
            var then = new RangeOptions { KeysOnly = true, Revision = compacted };
            RangeResult read = await client.RangeAsync(range, then, cancellation).ConfigureAwait(false);
            return read.Pairs is [var pair] && pair.ModRevision < next && pair.ModRevision >= (_changedAt ?? 0)
                ? compacted + 1 : null;
        }
        catch (EtcdCompactedException)
        {
            // There was another compaction meanwhile. Reopen the watch at the same revision: the member will cancel it again and
            // report the new compaction revision, with which this check is repeated.
            return next;
        }
    }

    /// <summary>
    /// Returns whether the revision of the whole cluster is below one that the watch has seen. A low revision from one member may
    /// only mean that this member lags, so a linearizable read decides. If that read fails permanently, the result is false.
    /// </summary>
    private async Task<bool> HasGoneBackAsync(CancellationToken cancellation)
    {
        try
        {
            return await client.GetRevisionAsync(range.Key, cancellation).ConfigureAwait(false) < _revision;
        }
        catch (EtcdException error) when (!error.IsTransient)
        {
            return false;
        }
    }

    private async Task<long?> FindLastChangeAsync(long revision, CancellationToken cancellation)
    {
        try
        {
            var then = new RangeOptions { KeysOnly = true, Revision = revision };
            RangeResult read = await client.RangeAsync(range, then, cancellation).ConfigureAwait(false);
            return read.Pairs is [var pair] ? pair.ModRevision : 0;
        }
        catch (EtcdException)
        {
            return null;
        }
    }
}
