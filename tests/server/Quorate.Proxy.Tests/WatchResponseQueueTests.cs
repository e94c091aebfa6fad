using Google.Protobuf;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Proxy.Watching;

namespace Quorate.Proxy.Tests;

/// <summary>The queue of watch responses that the proxy buffers for a slow client.</summary>
public sealed class WatchResponseQueueTests
{
    private const int Capacity = 10_000;

    private readonly Accounts _accounts = new(FairScheduler.Shared, new MemoryBudget(8_000_000, new FakeTimeProvider()));

    [Theory]
    [InlineData(100, 15, 20)]
    [InlineData(4_000, 2, 2)]
    [InlineData(50_000, 1, 1)]
    public void The_proxys_send_queue_accepts_a_watch_response_beyond_its_byte_limit_only_if_the_queue_is_empty(
        int size, int least, int most)
    {
        using var queue = new WatchResponseQueue(Capacity, _accounts.Create(), () => { });
        int count = 0;
        while (queue.TryAdd(Answer(size), maySplit: false))
        {
            count++;
        }

        Assert.InRange(count, least, most);
    }

    [Fact]
    public async Task Adding_a_watch_response_to_a_full_queue_waits_until_an_earlier_response_has_been_sent()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        using var queue = new WatchResponseQueue(Capacity, _accounts.Create(), () => { });
        Assert.True(queue.TryAdd(Answer(9_000), maySplit: false));
        Task adding = queue.AddAsync(Answer(8_000), maySplit: true, cancellation);
        Assert.False(adding.IsCompleted);

        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var sent = new List<(int, bool)>();
        var isReading = new TaskCompletionSource();
        Task sending = queue.SendAllAsync(async (answer, maySplit) =>
        {
            await isReading.Task;
            sent.Add((answer.Events[0].Kv.Value.Length, maySplit));
            if (sent.Count == 2)
            {
                await ending.CancelAsync();
            }
        }, ending.Token);

        // The first response has left the queue, but counts towards the limit until its send completes.
        Assert.False(queue.TryAdd(Answer(8_000), maySplit: false));
        isReading.SetResult();
        await adding;
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => sending);
        Assert.Equal([(9_000, false), (8_000, true)], sent);
    }

    /// <summary>Also checks that disposing the queues frees their memory.</summary>
    [Fact]
    public void All_queues_of_unsent_watch_responses_together_stay_within_the_memory_budget()
    {
        Account account = _accounts.Create();
        WatchResponseQueue[] queues =
            [.. Enumerable.Range(0, 100).Select(_ => new WatchResponseQueue(1_000_000, account, () => { }))];
        int added = queues.Sum(queue => Enumerable.Range(0, 30).Count(_ => queue.TryAdd(Answer(100_000), maySplit: false)));
        Assert.InRange(added, 20, 40);
        Array.ForEach(queues, queue => queue.Dispose());
        Assert.Equal(0, _accounts.Budget.Used);
    }

    [Fact]
    public async Task A_watch_response_counts_against_the_memory_budget_while_it_is_being_sent()
    {
        using var queue = new WatchResponseQueue(Capacity, _accounts.Create(), () => { });
        Assert.True(queue.TryAdd(Answer(100_000), maySplit: false));
        long used = 0;
        await Assert.ThrowsAsync<IOException>(() => queue.SendAllAsync((_, _) =>
        {
            used = _accounts.Budget.Used;
            throw new IOException();
        }, TestContext.Current.CancellationToken));
        Assert.InRange(used, 90_000, 110_000);
    }

    private static WatchResponse Answer(int size) => new()
    {
        Events = { new Event { Kv = new KeyValue { Value = ByteString.CopyFrom(new byte[size]) } } },
    };
}
