using Medallion.Threading;
using Quorate.DistributedLock;

namespace Quorate.Extensions.Tests;

/// <summary>Tests the behaviour that the DistributedLock library expects of every lock provider.</summary>
public sealed class DistributedLockTests : IAsyncLifetime
{
    private static readonly TimeSpan s_short = TimeSpan.FromMilliseconds(50);

    private EtcdTestCluster _etcd = null!;
    private EtcdDistributedSynchronizationProvider _provider = null!;

    public async ValueTask InitializeAsync()
    {
        _etcd = await EtcdTestCluster.StartAsync();
        _provider = new EtcdDistributedSynchronizationProvider(_etcd.Client);
    }

    public ValueTask DisposeAsync() => _etcd.DisposeAsync();

    /// <summary>Also checks that HandleLostToken is cancelled when the holder's lease is revoked.</summary>
    [Fact]
    public async Task A_lock_has_only_one_holder_at_a_time()
    {
        IDistributedLock first = ((IDistributedLockProvider)_provider).CreateLock("a"), same = _provider.CreateLock("a");
        Assert.Equal("a", first.Name);
        IDistributedSynchronizationHandle? held = await first.TryAcquireAsync();
        Assert.NotNull(held);
        Assert.Null(await same.TryAcquireAsync());
        Assert.Null(same.TryAcquire(s_short));
        await Assert.ThrowsAsync<TimeoutException>(async () => await same.AcquireAsync(s_short));
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(async () => await same.AcquireAsync(TimeSpan.FromSeconds(-2)));
        using var stop = new CancellationTokenSource();
        ValueTask<IDistributedSynchronizationHandle> waiting = same.AcquireAsync(cancellationToken: stop.Token);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(async () => await waiting);

        // The provider escapes slashes. Otherwise the lock "a/b" would share the key prefix of the lock "a".
        await using (await _provider.CreateLock("a/b").AcquireAsync())
        {
        }

        var token = Assert.IsType<EtcdDistributedSynchronizationHandle>(held);
        Assert.True((await _etcd.Client.CommitAsync(new EtcdTransaction().If(token.IsHeld))).Succeeded);
        Assert.False(held.HandleLostToken.IsCancellationRequested);
        foreach (long lease in await _etcd.Client.ListLeasesAsync())
        {
            await _etcd.Client.RevokeLeaseAsync(lease);
        }

        await using EtcdDistributedSynchronizationHandle next = await _provider.CreateLock("a").AcquireAsync();
        Assert.True(next.FencingToken > token.FencingToken);
        Assert.False((await _etcd.Client.CommitAsync(new EtcdTransaction().If(token.IsHeld))).Succeeded);
        await _etcd.AdvanceAsync(TimeSpan.FromSeconds(15));
        await Eventually.HoldsAsync(() => held.HandleLostToken.IsCancellationRequested);
        held.Dispose();
    }

    [Fact]
    public async Task A_reader_writer_lock_admits_either_many_readers_or_one_writer()
    {
        EtcdDistributedReaderWriterLock shared = _provider.CreateReaderWriterLock("book");
        EtcdDistributedSynchronizationHandle one = await shared.AcquireReadLockAsync(), two = await shared.AcquireReadLockAsync();
        Assert.Null(await shared.TryAcquireWriteLockAsync(s_short));
        Task<EtcdDistributedSynchronizationHandle> writer = shared.AcquireWriteLockAsync().AsTask();
        await Eventually.HoldsAsync(async () => await _etcd.Client.CountAsync(KeyRange.Prefix("rwlocks/book/")) == 3);

        // A new reader waits for an earlier writer. Otherwise, a writer might wait forever.
        Assert.Null(await shared.TryAcquireReadLockAsync());
        await one.DisposeAsync();
        Assert.False(writer.IsCompleted);
        await two.DisposeAsync();
        await using EtcdDistributedSynchronizationHandle writing = await writer.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.Null(await shared.TryAcquireReadLockAsync());
        Assert.Null(await shared.TryAcquireWriteLockAsync());
    }

    [Fact]
    public async Task A_semaphore_admits_at_most_its_maximum_count()
    {
        const int Most = 3;
        int inside = 0, most = 0;
        await Task.WhenAll(Enumerable.Range(0, 3 * Most).Select(async _ =>
        {
            await using EtcdDistributedSynchronizationHandle held = await _provider.CreateSemaphore("pool", Most).AcquireAsync();
            int now = Interlocked.Increment(ref inside);
            lock (_provider)
            {
                most = Math.Max(most, now);
            }

            await _etcd.Client.GetAsync("work");
            Interlocked.Decrement(ref inside);
        }));
        Assert.InRange(most, 1, Most);
        Assert.Equal(0, await _etcd.Client.CountAsync(KeyRange.Prefix("semaphores/")));
        Assert.Throws<ArgumentOutOfRangeException>(() => _provider.CreateSemaphore("pool", 0));
    }
}
