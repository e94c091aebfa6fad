using Medallion.Threading;
using Quorate.Client;

namespace Quorate.DistributedLock;

/// <summary>
/// Creates locks, reader-writer locks and semaphores. Processes share them if they use the same cluster, prefix and name.
/// </summary>
/// <param name="client">The client to use. Dispose it after all handles.</param>
/// <param name="ttl">
/// How long a lock stays held after its process has died or lost its connection; 15 seconds if it is null. A new Raft leader or a
/// restart of the cluster starts this time again.
/// </param>
/// <param name="prefix">The prefix of all keys that the provider creates.</param>
public class EtcdDistributedSynchronizationProvider(EtcdClient client, TimeSpan? ttl = null, string prefix = "")
    : IDistributedLockProvider, IDistributedReaderWriterLockProvider, IDistributedSemaphoreProvider
{
    private const string Reader = "reader";
    private const string Writer = "writer";
    private const string Holder = "holder";

    private readonly TimeSpan _ttl = ttl ?? TimeSpan.FromSeconds(15);

    /// <summary>Creates an instance for mocking.</summary>
    protected EtcdDistributedSynchronizationProvider()
        : this(null!)
    {
    }

    private EtcdClient Client => client ?? throw NotMockedErrors.NotOverridden(this);

    /// <summary>Creates a lock for one holder at a time.</summary>
    public virtual EtcdDistributedLock CreateLock(string name) =>
        new(name, new LockAcquirer(Client, _ttl, new LockQueue($"{prefix}locks/{Escape(name)}"), ""));

    /// <summary>
    /// Creates a lock for one writer or any number of readers at a time. The order is fair: a reader waits for every writer that
    /// came before it.
    /// </summary>
    public virtual EtcdDistributedReaderWriterLock CreateReaderWriterLock(string name)
    {
        string queue = $"{prefix}rwlocks/{Escape(name)}";
        return new(name, new LockAcquirer(Client, _ttl, new LockQueue(queue) { BlockingValue = Writer }, Reader),
            new LockAcquirer(Client, _ttl, new LockQueue(queue), Writer));
    }

    /// <summary>Creates a semaphore.</summary>
    /// <param name="maxCount">The number of holders that it admits. It must be the same in all processes.</param>
    public virtual EtcdDistributedSemaphore CreateSemaphore(string name, int maxCount)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(maxCount, 1);
        var queue = new LockQueue($"{prefix}semaphores/{Escape(name)}") { MaxHolders = maxCount };
        return new(name, maxCount, new LockAcquirer(Client, _ttl, queue, Holder));
    }

    IDistributedLock IDistributedLockProvider.CreateLock(string name) => CreateLock(name);

    IDistributedReaderWriterLock IDistributedReaderWriterLockProvider.CreateReaderWriterLock(string name) =>
        CreateReaderWriterLock(name);

    IDistributedSemaphore IDistributedSemaphoreProvider.CreateSemaphore(string name, int maxCount) =>
        CreateSemaphore(name, maxCount);

    /// <summary>
    /// Escapes the slashes in a name. etcd's other clients count every key under "a/" as a contender for the lock "a", so without
    /// escaping they would make a contender for "a" wait for the unrelated lock "a/b".
    /// </summary>
    private static string Escape(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        return name.Replace("%", "%25", StringComparison.Ordinal).Replace("/", "%2F", StringComparison.Ordinal);
    }
}
