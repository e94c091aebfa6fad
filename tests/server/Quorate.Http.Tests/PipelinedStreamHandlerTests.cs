using System.Threading.Channels;
using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Fairness;
using Quorate.Http.Rpc;
using Quorate.Protocol;

namespace Quorate.Http.Tests;

public sealed class PipelinedStreamHandlerTests
{
    private const int Window = 1000;

    private readonly PipelinedStreamHandler _pipeline = new(Window) { Time = new FakeTimeProvider() };

    [Fact]
    public async Task A_stream_reads_ahead_up_to_the_window_and_responds_in_order()
    {
        var stream = new TestStream(_pipeline, requests: 3 * Window);
        Assert.Equal(Window, stream.Started);

        await stream.FinishAsync();

        Assert.Equal(Enumerable.Range(0, 3 * Window), stream.Written);
    }

    [Fact]
    public async Task Streams_share_the_window_only_while_they_read_ahead()
    {
        TestStream modest = new(_pipeline, requests: 1), first = new(_pipeline, Window), second = new(_pipeline, Window);
        Assert.Equal((1, Window, Window / 2), (modest.Started, first.Started, second.Started));

        await Task.WhenAll(first.FinishAsync(), second.FinishAsync());

        Assert.Equal(Window, new TestStream(_pipeline, Window).Started);
    }

    [Fact]
    public async Task A_shortage_of_memory_narrows_the_window_and_refuses_nothing()
    {
        var stream = new TestStream(_pipeline, Window, memory: 1);
        Assert.InRange(stream.Started, 1, Window / 4);

        await stream.FinishAsync();

        Assert.Equal(Window, stream.Written.Count);
    }

    [Fact]
    public async Task A_refused_request_ends_the_stream_after_the_earlier_responses()
    {
        var stream = new TestStream(_pipeline, requests: 3);

        await Assert.ThrowsAsync<IOException>(() => stream.FinishAsync(new IOException()));

        Assert.Equal([0, 1, 2], stream.Written);
    }

    [Fact]
    public async Task A_failed_request_ends_the_stream_without_waiting_for_the_client_or_for_later_requests()
    {
        var stream = new TestStream(_pipeline, requests: 4);

        stream.Outcomes[2].SetResult(2);
        stream.Outcomes[1].SetException(new IOException());
        stream.Outcomes[0].SetResult(0);

        await Assert.ThrowsAsync<IOException>(() => stream.Running);
        Assert.Equal([0], stream.Written);
        Assert.Null(stream.Buffered);
    }

    [Fact]
    public async Task A_response_is_updated_for_the_time_that_it_has_waited_behind_another()
    {
        var stream = new TestStream(_pipeline, requests: 3, ready: 1);
        ((FakeTimeProvider)_pipeline.Time).Advance(TimeSpan.FromSeconds(5.5));

        await stream.FinishAsync();

        Assert.Equal([0, -5, 2], stream.Written);
    }

    [Theory]
    [InlineData(10, 6)]
    [InlineData(4, 99)]
    [InlineData(0, 0)]
    public async Task A_late_renewal_reports_the_rest_of_its_TTL_or_is_repeated(long ttl, long expected)
    {
        var update = QueuedRenewalTtlCorrection.Updater(_ => Task.FromResult(new LeaseKeepAliveResponse { TTL = 99 }));

        Assert.Equal(expected, (await update(new LeaseKeepAliveResponse { TTL = ttl }, 4)).TTL);
    }

    private sealed class TestStream : IServerStreamWriter<int>
    {
        private readonly Channel<Task<int>> _requests = Channel.CreateUnbounded<Task<int>>();

        public TestStream(PipelinedStreamHandler pipeline, int requests, long memory = 1 << 30, int ready = -1)
        {
            Outcomes = [.. Enumerable.Range(0, requests).Select(_ => new TaskCompletionSource<int>())];
            Outcomes.ElementAtOrDefault(ready)?.SetResult(ready);
            Array.ForEach(Outcomes, outcome => _requests.Writer.TryWrite(outcome.Task));
            Running = pipeline.RunAsync(StartNextAsync, (_, seconds) => Task.FromResult(-(int)seconds), this,
                new CallMemory(new Accounts(memory).Create()), default);
        }

        public TaskCompletionSource<int>[] Outcomes { get; }

        public Task Running { get; }

        public int Started => Outcomes.Length - _requests.Reader.Count;

        public List<int> Written { get; } = [];

        /// <summary>The last response, if it would still wait for another one.</summary>
        public int? Buffered { get; private set; }

        public WriteOptions? WriteOptions { get; set; }

        /// <summary>Ends the requests, and completes them in reverse order.</summary>
        public Task FinishAsync(Exception? error = null)
        {
            _requests.Writer.Complete(error);
            for (int index = Outcomes.Length - 1; index >= 0; index--)
            {
                Outcomes[index].TrySetResult(index);
            }

            return Running;
        }

        public Task WriteAsync(int message) => WriteAsync(message, default);

        public Task WriteAsync(int message, CancellationToken cancellationToken)
        {
            Written.Add(message);
            Buffered = WriteOptions?.Flags == WriteFlags.BufferHint ? message : null;
            return Task.CompletedTask;
        }

        private async Task<Task<int>?> StartNextAsync(CancellationToken cancellation) =>
            await _requests.Reader.WaitToReadAsync(cancellation) && _requests.Reader.TryRead(out Task<int>? outcome)
                ? outcome.WaitAsync(cancellation)
                : null;
    }
}
