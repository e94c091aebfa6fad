using Quorate.Client;

namespace Quorate.DistributedLock;

/// <summary>
/// Admits one holder at a time. It uses etcd's own lock keys, so programs in other languages can share the lock.
/// </summary>
internal sealed class ExclusiveQueue(EtcdClient client, string name, TimeSpan ttl) : LockQueue
{
    protected override async Task<EtcdDistributedSynchronizationHandle?> EnterAsync(bool waits, CancellationToken cancellation)
    {
        EtcdLock? held = waits ? await client.LockAsync(name, ttl, cancellation).ConfigureAwait(false)
            : await client.TryLockAsync(name, ttl, cancellation).ConfigureAwait(false);
        return held is null ? null : new EtcdDistributedSynchronizationHandle(held, held.Lost, held.Key, held.Revision);
    }
}
