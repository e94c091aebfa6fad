using System.Runtime.CompilerServices;
using Medallion.Threading;
using Quorate.DistributedLock;

namespace Quorate.Client.Tests;

/// <summary>
/// Tests that the etcd provider follows the DistributedLock library's rules for arguments, timeouts and handles.
/// </summary>
public sealed class DistributedLockContractTests : MemberTests
{
    private static readonly TimeSpan s_shortest = TimeSpan.FromTicks(1);

    public static TheoryData<string> Kinds => ["lock", "semaphore", "reader", "writer"];

    [Theory]
    [InlineData(-2)]
    [InlineData(int.MaxValue + 1L)]
    public void Acquiring_a_lock_with_an_invalid_timeout_throws_synchronously(long milliseconds)
    {
        TimeSpan timeout = TimeSpan.FromMilliseconds(milliseconds);
        IDistributedLock exclusive = new EtcdDistributedSynchronizationProvider(Etcd).CreateLock("a");

        // The token is already cancelled, so that a call which wrongly accepts the timeout does not block.
        var cancelled = new CancellationToken(canceled: true);
        Assert.All<Action>(
        [
            () => exclusive.AcquireAsync(timeout, cancelled).AsTask(),
            () => exclusive.TryAcquireAsync(timeout, cancelled).AsTask(),
            () => exclusive.Acquire(timeout, cancelled),
            () => exclusive.TryAcquire(timeout, cancelled),
        ], call => Assert.Throws<ArgumentOutOfRangeException>("timeout", call));
    }

    /// <summary>Also checks that a free lock is acquired even with a very short timeout.</summary>
    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Releasing_a_lock_does_not_cancel_HandleLostToken(string kind)
    {
        IDistributedSynchronizationHandle? held = await TryAcquireAsync(Etcd, kind, s_shortest);
        Assert.NotNull(held);
        CancellationToken lost = held.HandleLostToken;
        await held.DisposeAsync();
        Assert.Empty(await Etcd.ListLeasesAsync());
        Assert.False(lost.IsCancellationRequested);
        Assert.Throws<ObjectDisposedException>(() => held.HandleLostToken);
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Deleting_the_etcd_key_of_a_held_lock_cancels_HandleLostToken(string kind)
    {
        await using IDistributedSynchronizationHandle? held = await TryAcquireAsync(Etcd, kind, TimeSpan.Zero);
        await Etcd.DeleteAsync(KeyRange.All);
        await Eventually.HoldsAsync(() => held!.HandleLostToken.IsCancellationRequested);
    }

    [Fact]
    public async Task TryAcquire_throws_instead_of_returning_null_if_the_cluster_does_not_answer_in_time()
    {
        await using IDistributedSynchronizationHandle? held = await TryAcquireAsync(Etcd, "lock", TimeSpan.Zero);
        await using HoldingProxy proxy = await HoldingProxy.StartAsync(Etcd);
        await using EtcdClient client = proxy.Connect();
        Assert.Null(await TryAcquireAsync(client, "lock", s_shortest));
        proxy.Holds = request => request.Success[0].RequestRange is not null;
        await Assert.ThrowsAsync<EtcdException>(() => TryAcquireAsync(client, "lock", s_shortest).AsTask());
        proxy.Holds = _ => true;
        await Assert.ThrowsAsync<EtcdException>(() => TryAcquireAsync(client, "lock", s_shortest).AsTask());
    }

    [Fact]
    public async Task A_lock_is_released_when_its_handle_is_garbage_collected()
    {
        EtcdDistributedLock exclusive = new EtcdDistributedSynchronizationProvider(Etcd).CreateLock("a");
        CancellationToken lost = AcquireAndForget(exclusive);
        GC.Collect();
        GC.WaitForPendingFinalizers();
        Assert.True(lost.IsCancellationRequested);
        await (await exclusive.AcquireAsync(TimeSpan.FromSeconds(60))).DisposeAsync();
    }

    [Fact]
    public async Task A_waiter_acquires_a_semaphore_when_any_holder_releases_it()
    {
        EtcdDistributedSemaphore pool = new EtcdDistributedSynchronizationProvider(Etcd).CreateSemaphore("pool", 2);
        EtcdDistributedSynchronizationHandle first = await pool.AcquireAsync();
        await using EtcdDistributedSynchronizationHandle second = await pool.AcquireAsync();
        Assert.Null(await pool.TryAcquireAsync());
        Task<EtcdDistributedSynchronizationHandle> waiting = pool.AcquireAsync().AsTask();
        await Eventually.HoldsAsync(async () => await Etcd.CountAsync(KeyRange.Prefix("semaphores/")) == 3);
        await first.DisposeAsync();
        await using EtcdDistributedSynchronizationHandle third = await waiting.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.Null(await pool.TryAcquireAsync());
    }

    /// <param name="leaving">Which of the two holders releases each time: the older or the newer one.</param>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Releasing_a_semaphore_does_not_wake_all_waiters(int leaving)
    {
        const int Users = 30;
        int transactions = 0;
        var counter = new CallObserver((method, _) => Interlocked.Add(ref transactions, method == "Txn" ? 1 : 0));
        await using var client = new EtcdClient(Etcd.Options with { Interceptors = [counter] });
        List<Task<IDistributedSynchronizationHandle?>> queue = [];
        while (queue.Count < Users)
        {
            queue.Add(TryAcquireAsync(client, "semaphore", Timeout.InfiniteTimeSpan).AsTask());
            await Eventually.HoldsAsync(async () => await Etcd.CountAsync(KeyRange.All) == queue.Count);
        }

        for (; queue.Count > 1; queue.RemoveAt(leaving))
        {
            IDistributedSynchronizationHandle?[] holders = await Task.WhenAll(queue[..2]).WaitAsync(TimeSpan.FromSeconds(60));
            Assert.DoesNotContain(queue[2..], waiter => waiter.IsCompleted);
            await holders[leaving]!.DisposeAsync();
        }

        // Each user puts its key, reads the queue, and reads it again when one of the two before it leaves.
        Assert.InRange(transactions, Users, 4 * Users);
        await (await queue[0])!.DisposeAsync();
    }

    [Theory]
    [InlineData("reader")]
    [InlineData("writer")]
    public async Task Waiting_for_a_lock_fails_with_a_transient_error_when_the_waiters_lease_is_revoked(string kind)
    {
        await using IDistributedSynchronizationHandle? held = await TryAcquireAsync(Etcd, "writer", s_shortest);
        Task waiting = TryAcquireAsync(Etcd, kind, Timeout.InfiniteTimeSpan).AsTask();
        await Eventually.HoldsAsync(async () => await Etcd.CountAsync(KeyRange.Prefix("")) == 2);
        await Etcd.RevokeLeaseAsync((await Etcd.GetPrefixAsync("")).MaxBy(pair => pair.CreateRevision)!.Lease);
        EtcdException error = await Assert.ThrowsAsync<EtcdException>(() => waiting.WaitAsync(TimeSpan.FromSeconds(60)));
        Assert.Equal((Grpc.Core.StatusCode.Unavailable, true), (error.Code, error.IsTransient));
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static CancellationToken AcquireAndForget(EtcdDistributedLock exclusive) => exclusive.Acquire().HandleLostToken;

    private static ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(EtcdClient client, string kind, TimeSpan timeout)
    {
        var provider = new EtcdDistributedSynchronizationProvider(client, TimeSpan.FromHours(1));
        return kind switch
        {
            "lock" => provider.TryAcquireLockAsync("a", timeout),
            "semaphore" => provider.TryAcquireSemaphoreAsync("a", 2, timeout),
            "reader" => provider.TryAcquireReadLockAsync("a", timeout),
            _ => provider.TryAcquireWriteLockAsync("a", timeout),
        };
    }
}
