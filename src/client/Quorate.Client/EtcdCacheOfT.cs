namespace Quorate.Client;

/// <summary>
/// The decoded values under a prefix, which a watch keeps up to date. Register it with <c>AddEtcdCache</c> of
/// Quorate.Extensions.Hosting; it then starts and stops with the host. It is thread-safe.
/// </summary>
public abstract class EtcdCache<T>
{
    /// <summary>Creates an instance for mocking.</summary>
    protected EtcdCache()
    {
    }

    /// <inheritdoc cref="EtcdCache.Current"/>
    /// <exception cref="InvalidOperationException">The host has not started the cache yet.</exception>
    public abstract CacheView<T> Current { get; }

    /// <summary>
    /// Whether the cache follows the cluster. It is false before the first read, from the moment at which the client notices an
    /// outage or a refusal until the prefix has been read again, and after the host has stopped.
    /// </summary>
    public abstract bool IsCurrent { get; }

    /// <inheritdoc cref="EtcdCache.AtLeastAsync"/>
    public abstract Task<CacheView<T>> AtLeastAsync(long revision, CancellationToken cancellation = default);

    /// <inheritdoc cref="EtcdCache.LatestAsync"/>
    public abstract Task<CacheView<T>> LatestAsync(CancellationToken cancellation = default);

    /// <summary>
    /// Returns the current state as soon as it is known, and then a new view after each change, until the host begins to stop.
    /// A slow reader may skip views, but always gets the latest. No error of the cluster ends the sequence.
    /// </summary>
    public abstract IAsyncEnumerable<CacheView<T>> ViewsAsync(CancellationToken cancellation = default);
}
