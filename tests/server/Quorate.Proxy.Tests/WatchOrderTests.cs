using System.Threading.Channels;
using Grpc.Core;
using Quorate.Client;
using Quorate.Fairness;
using Quorate.Protocol;
using Quorate.Proxy.Metrics;
using Quorate.Proxy.Watching;

namespace Quorate.Proxy.Tests;

/// <summary>The proxy opens the watches of a stream concurrently, and answers them in order.</summary>
public sealed class WatchOrderTests
{
    private const int Count = 8;
    private const int Forbidden = 5;

    [Theory]
    [InlineData(false, "-1 True True")]
    [InlineData(true, "8 False True")]
    public async Task No_answer_overtakes_an_earlier_confirmation(bool cancels, string lastAnswer)
    {
        await using FakeServer member = await FakeServer.StartAsync(new ReversingMember());
        await using EtcdClient client = Patient.Client(member.Endpoint);
        using var ending = new CancellationTokenSource(TimeSpan.FromSeconds(60));
        WatchRequest last = cancels ? new() { CancelRequest = new() { WatchId = Count } } : Create(1);
        var call = new Call([.. Enumerable.Range(1, Count).Select(Create), last]);
        using var stream = new ClientWatchStream(client, new SharedWatches(new ProxyMetrics()), [], "", new Accounts().Create());
        Task running = stream.RunAsync(call, call, ending.Token);

        foreach (int id in Enumerable.Range(1, Count))
        {
            string expected = id == Forbidden ? "-1 True True" : $"{id} True False";
            Assert.Equal(expected, await call.Answers.Reader.ReadAsync(ending.Token));
        }

        Assert.Equal(lastAnswer, await call.Answers.Reader.ReadAsync(ending.Token));
        await ending.CancelAsync();
        await Assert.ThrowsAsync<RpcException>(() => running);
    }

    private static WatchRequest Create(int id) => new() { CreateRequest = new() { WatchId = id, StartRevision = id } };

    private sealed class Call(WatchRequest[] requests) : IAsyncStreamReader<WatchRequest>, IServerStreamWriter<WatchResponse>
    {
        private int _index = -1;

        public Channel<string> Answers { get; } = Channel.CreateUnbounded<string>();

        public WatchRequest Current => requests[_index];

        public WriteOptions? WriteOptions { get; set; }

        public Task<bool> MoveNext(CancellationToken cancellationToken) => Task.FromResult(++_index < requests.Length);

        public Task WriteAsync(WatchResponse message) => WriteAsync(message, CancellationToken.None);

        public Task WriteAsync(WatchResponse message, CancellationToken cancellationToken) =>
            Answers.Writer.WriteAsync($"{message.WatchId} {message.Created} {message.Canceled}", cancellationToken).AsTask();
    }

    /// <summary>
    /// Answers each watch only after the one with the next start revision. The first watch is up to date at once, so the proxy
    /// opens it a second time as a shared watch.
    /// </summary>
    private sealed class ReversingMember : Watch.WatchBase
    {
        private readonly TaskCompletionSource[] _sent = [.. Enumerable.Range(0, Count).Select(_ => new TaskCompletionSource())];

        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            await requestStream.MoveNext();
            long id = requestStream.Current.CreateRequest.StartRevision;
            await (id < Count ? _sent[id].Task : Task.CompletedTask);
            await responseStream.WriteAsync(new WatchResponse { Header = new(), Created = true, Canceled = id == Forbidden });
            _sent[id - 1].TrySetResult();
            await Task.Delay(Timeout.Infinite, context.CancellationToken);
        }
    }
}
