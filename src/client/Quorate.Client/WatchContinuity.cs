using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>
/// Remembers the cluster id and the revisions that a watch has seen, and uses them to decide whether the watch can resume without
/// a gap after a restore or a compaction.
/// </summary>
internal sealed class WatchContinuity(EtcdClient client, KeyRange range)
{
    private ulong _cluster;
    private long _revision;
    private bool _isStarted;

    /// <summary>
    /// For a watch on a single key, the revision of that key's last known change: 0 if the key was missing, and null if nothing
    /// is known.
    /// </summary>
    private long? _changedAt;

    public void Record(WatchResponse response)
    {
        _cluster = response.Header.ClusterId != 0 ? response.Header.ClusterId : _cluster;

        // When etcd's proxy adds a watch to one that it already has, its confirmation carries the next revision, which the
        // cluster has not reached yet. Subtract one, or a later confirmation could look like a step back.
        _revision = Math.Max(_revision, response.Header.Revision - (response.Created ? 1 : 0));
        if (response.Events.Count > 0)
        {
            _changedAt = Math.Max(_changedAt ?? 0, response.Events[^1].Kv.ModRevision);
        }
    }

    /// <summary>
    /// Returns true if a member that has confirmed the watch belongs to another cluster, or the cluster's revision has gone back.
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
    /// Returns the revision at which a watch can continue although the revision <paramref name="next"/> was compacted; null if it
    /// cannot. That is possible for a single key that still had its last known value at the compacted revision. An older value
    /// comes from a restore, which marks the history as compacted to end the watches. Skipping is safe because the key exists at
    /// the compacted revision and was last changed before <paramref name="next"/>, so the removed history has no event for it.
    /// For a range, a deletion could have been missed.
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
    /// only mean that this member lags, so a linearizable read decides.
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
