using System.Runtime.CompilerServices;

namespace Quorate.Client;

/// <summary>
/// Convenience methods for a single key. They use only public methods, so they also work on a fake that overrides those.
/// </summary>
public partial class EtcdClient
{
    /// <summary>Puts a value if the key does not exist.</summary>
    /// <param name="lease">The lease to attach the key to; 0 for none.</param>
    /// <returns>The revision of the change; null if the key exists.</returns>
    /// <exception cref="EtcdException">See <see cref="EtcdException.MayHaveHappened"/> before you retry.</exception>
    public virtual Task<long?> TryCreateAsync(EtcdBytes key, EtcdBytes value, long lease = 0,
        CancellationToken cancellation = default) =>
        TryWriteAsync(Condition.IsMissing(key), Operation.Put(key, value, lease), cancellation);

    /// <summary>
    /// Changes the value of a key if nobody has changed or deleted it since a revision. The key keeps its lease.
    /// </summary>
    /// <param name="modRevision">The <see cref="EtcdPair.ModRevision"/> that was read, or the revision of the last write.</param>
    /// <returns>The revision of the change; null if the key has another revision or does not exist.</returns>
    /// <exception cref="EtcdException">See <see cref="EtcdException.MayHaveHappened"/> before you retry.</exception>
    public virtual Task<long?> TryUpdateAsync(EtcdBytes key, EtcdBytes value, long modRevision,
        CancellationToken cancellation = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(modRevision);
        return TryWriteAsync(Condition.ModRevision(key, Comparison.Equal, modRevision), Operation.ChangeValue(key, value),
            cancellation);
    }

    /// <summary>
    /// Puts a value that the cluster deletes after some time. Each call grants a lease, which exists until that time is over.
    /// </summary>
    /// <param name="ttl">
    /// The time to live. It is rounded up to seconds, and the cluster may raise it to its minimum. A new Raft leader or a restart
    /// of the cluster starts this time again.
    /// </param>
    /// <returns>The revision of the change.</returns>
    /// <exception cref="EtcdException">See <see cref="EtcdException.MayHaveHappened"/> before you retry.</exception>
    public virtual async Task<long> PutWithTtlAsync(EtcdBytes key, EtcdBytes value, TimeSpan ttl,
        CancellationToken cancellation = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(ttl, TimeSpan.Zero);
        LeaseInfo lease = await GrantLeaseAsync(ttl, 0, cancellation).ConfigureAwait(false);
        try
        {
            return await PutAsync(key, value, lease.Id, cancellation).ConfigureAwait(false);
        }
        catch (EtcdException error) when (error is { MayHaveHappened: false, IsTransient: false })
        {
            await RevokeLeaseAsync(lease.Id, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    /// <summary>
    /// Reads the versions of a key, the newest first, with one call for each. It ends with the creation of the key, whose
    /// <see cref="EtcdPair.Version"/> is 1, or with the oldest version that is not compacted.
    /// </summary>
    /// <param name="revision">The revision to begin at; 0 for the current one. A deleted key needs an earlier one.</param>
    /// <exception cref="EtcdCompactedException"><paramref name="revision"/> is compacted.</exception>
    public virtual async IAsyncEnumerable<EtcdPair> ReadHistoryAsync(EtcdBytes key, long revision = 0,
        [EnumeratorCancellation] CancellationToken cancellation = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(revision);
        EtcdPair? pair = await GetAtAsync(key, revision, cancellation).ConfigureAwait(false);
        while (pair is not null)
        {
            yield return pair;
            try
            {
                pair = pair.Version > 1 ? await GetAtAsync(key, pair.ModRevision - 1, cancellation).ConfigureAwait(false) : null;
            }
            catch (EtcdCompactedException)
            {
                pair = null;
            }
        }
    }

    private async Task<EtcdPair?> GetAtAsync(EtcdBytes key, long revision, CancellationToken cancellation) =>
        await RangeAsync(key, new RangeOptions { Revision = revision }, cancellation).ConfigureAwait(false)
            is { Pairs: [var pair] } ? pair : null;

    private async Task<long?> TryWriteAsync(Condition condition, Operation write, CancellationToken cancellation) =>
        await CommitAsync(new EtcdTransaction().If(condition).Then(write), cancellation).ConfigureAwait(false)
            is { Succeeded: true } result ? result.Revision : null;
}
