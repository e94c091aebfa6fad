using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Proxy.Watching;

namespace Quorate.Proxy.Tests;

/// <summary>What the proxy keeps for a client that reads slowly, or not at all.</summary>
public sealed class AnswerQueueTests
{
    private const int Capacity = 10_000;

    [Theory]
    [InlineData(100, 60, 99)]
    [InlineData(4_000, 2, 2)]
    [InlineData(50_000, 1, 1)]
    public void The_limit_is_in_bytes(int size, int least, int most)
    {
        var queue = new AnswerQueue(Capacity);
        int count = 0;
        while (queue.TryAdd(Answer(size), maySplit: false))
        {
            count++;
        }

        Assert.InRange(count, least, most);
    }

    [Fact]
    public async Task Who_waits_for_room_gets_it_when_an_answer_was_sent()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        var queue = new AnswerQueue(Capacity);
        Assert.True(queue.TryAdd(Answer(9_000), maySplit: false));
        Task adding = queue.AddAsync(Answer(8_000), maySplit: true, cancellation).AsTask();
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

        // It counts until it has been sent, not only until somebody has taken it.
        Assert.False(queue.TryAdd(Answer(8_000), maySplit: false));
        isReading.SetResult();
        await adding;
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => sending);
        Assert.Equal([(9_000, false), (8_000, true)], sent);
    }

    private static WatchResponse Answer(int size) => new()
    {
        Events = { new Event { Kv = new KeyValue { Value = ByteString.CopyFrom(new byte[size]) } } },
    };
}
