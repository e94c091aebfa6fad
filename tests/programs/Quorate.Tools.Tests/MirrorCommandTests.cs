using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Client;
using Quorate.Etcdctl.Commands;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class MirrorCommandTests
{
    /// <summary>With a megabyte each, these changes do not fit into the largest HTTP/2 window.</summary>
    private static readonly int[] s_revisions = [.. Enumerable.Range(2, 32)];

    [Fact]
    public async Task A_mirror_receives_all_changes_and_resumes_a_broken_watch_while_its_destination_is_stalled()
    {
        var source = new Source();
        var destination = new Destination(source.Delivered.Task);
        await using FakeServer server = await FakeServer.StartAsync(source, destination);

        (_, _, string error) = await InProcessEtcdctl
            .RunAsync([$"--endpoints={server.Endpoint}", "make-mirror", "--rev=2", server.Endpoint])
            .WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);

        Assert.Equal(s_revisions.Select(revision => $"{revision}"), destination.Keys);
        Assert.Contains("compacted", error);
    }

    [Fact]
    public async Task The_first_copy_uses_transactions_as_large_as_the_destination_takes()
    {
        var keys = new SmallTransactions();
        await using FakeServer server = await FakeServer.StartAsync(new Source(), keys);

        await InProcessEtcdctl.RunAsync([$"--endpoints={server.Endpoint}", "make-mirror", server.Endpoint]);

        Assert.Equal([25, 25, 25, 25], keys.Batches.Select(batch => batch.Length));
        Assert.Equal(Enumerable.Range(100, 100).Select(number => $"{number}"), keys.Batches.SelectMany(batch => batch));
    }

    [Fact]
    public async Task The_first_copy_repeats_a_transaction_unchanged_after_a_rate_limit()
    {
        string refusal = "try again in 0.001s; user \"a\" is limited to 200 writes per second";
        var keys = new SmallTransactions { Refusals = new([refusal, refusal]) };
        await using FakeServer server = await FakeServer.StartAsync(new Source(), keys);

        await InProcessEtcdctl.RunAsync([$"--endpoints={server.Endpoint}", "make-mirror", "--max-txn-ops=25", server.Endpoint]);

        Assert.Equal([25, 25, 25, 25], keys.Batches.Select(batch => batch.Length));
    }

    [Theory]
    [InlineData("prefix \"/a/\" is limited to 10 keys")]
    [InlineData("user \"a\" is limited to 0 writes per second")]
    public async Task The_first_copy_stops_at_a_limit_for_which_waiting_is_of_no_use(string refusal)
    {
        var keys = new SmallTransactions { Refusals = new([refusal]) };
        await using FakeServer server = await FakeServer.StartAsync(new Source(), keys);

        (int code, _, string error) =
            await InProcessEtcdctl.RunAsync([$"--endpoints={server.Endpoint}", "make-mirror", server.Endpoint]);

        Assert.Equal((1, 0), (code, keys.Batches.Count));
        Assert.Contains(refusal, error);
    }

    [Fact]
    public async Task A_mirror_applies_each_change_once_although_a_rate_limit_refuses_some()
    {
        var destination = new Destination(Task.CompletedTask) { RefusesEveryOther = true };
        await using FakeServer server = await FakeServer.StartAsync(new Source(), destination);

        await InProcessEtcdctl.RunAsync([$"--endpoints={server.Endpoint}", "make-mirror", "--rev=30", server.Endpoint]);

        Assert.Equal(["30", "31", "32", "33"], destination.Keys);
    }

    [Fact]
    public async Task The_read_ahead_stops_at_its_limit_and_continues_when_a_batch_is_consumed()
    {
        int read = 0;
        var change = new Client.WatchEvent(false, new(new byte[1], new byte[1 << 20], 1, 1, 1, 0), null);
        IAsyncEnumerable<WatchBatch> watch =
            AsyncEnumerable.Range(0, 100).Select(_ => new WatchBatch(Interlocked.Increment(ref read), [change]));
        int consumed = 0;

        await foreach (WatchBatch batch in new WatchReadAhead(limit: 5 << 20).ReadAsync(watch))
        {
            Assert.InRange(Volatile.Read(ref read) - consumed, consumed == 0 ? 5 : 1, 5);
            Assert.Equal(++consumed, batch.Revision);
        }

        Assert.Equal(100, consumed);
    }

    private static RpcException Exceeded(string limit) =>
        new(new Status(StatusCode.ResourceExhausted, $"etcdserver: limit exceeded: {limit}"));

    /// <summary>Ends each stream after the changes that it asks for. A watch that needs none of them is compacted.</summary>
    private sealed class Source : Watch.WatchBase
    {
        public TaskCompletionSource Delivered { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            await requestStream.MoveNext();
            WatchCreateRequest request = requestStream.Current.CreateRequest;
            await SendAsync(new() { Created = true });
            if (request.StartRevision > s_revisions[^1])
            {
                await SendAsync(new() { Canceled = true, CompactRevision = request.StartRevision + 1 });
                Delivered.SetResult();

                // Ending the call now would reset the stream, and the client could lose responses that it has not read yet.
                await requestStream.ReadAllAsync().CountAsync();
            }

            ByteString value = ByteString.CopyFrom(new byte[1 << 20]);
            foreach (int revision in s_revisions.Where(revision => revision >= request.StartRevision))
            {
                var pair = new KeyValue { Key = ByteString.CopyFromUtf8($"{revision}"), Value = value, ModRevision = revision };
                await SendAsync(new() { Events = { new Event { Kv = pair } } });
            }

            Task SendAsync(WatchResponse response) => responseStream.WriteAsync(
                new(response) { WatchId = request.WatchId, Header = new() { Revision = s_revisions[^1] } });
        }
    }

    /// <summary>Has a hundred keys, at a revision at which <see cref="Source"/> ends the watch.</summary>
    private sealed class SmallTransactions : KV.KVBase
    {
        public ConcurrentQueue<string[]> Batches { get; } = new();

        /// <summary>The limits that the first transactions exceed.</summary>
        public ConcurrentQueue<string> Refusals { get; init; } = new();

        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context) =>
            Task.FromResult(new RangeResponse
            {
                Header = new() { Revision = s_revisions[^1] },
                Kvs = { Enumerable.Range(100, 100).Select(each => new KeyValue { Key = ByteString.CopyFromUtf8($"{each}") }) },
            });

        public override Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
        {
            if (Refusals.TryDequeue(out string? limit))
            {
                throw Exceeded(limit);
            }

            Batches.Enqueue(request.Success.Count <= 30 ? [.. request.Success.Select(step => step.RequestPut.Key.ToStringUtf8())]
                : throw new RpcException(new(StatusCode.InvalidArgument, "etcdserver: too many operations in txn request")));
            return Task.FromResult(new TxnResponse { Header = new(), Succeeded = true });
        }
    }

    private sealed class Destination(Task ready) : KV.KVBase
    {
        private int _calls;

        public ConcurrentQueue<string> Keys { get; } = new();

        public bool RefusesEveryOther { get; init; }

        public override async Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
        {
            await ready;
            if (RefusesEveryOther && Interlocked.Increment(ref _calls) % 2 == 1)
            {
                throw Exceeded("try again in 0.001s; user \"a\" is limited to 200 writes per second");
            }

            Keys.Enqueue(request.Success.Single().RequestPut.Key.ToStringUtf8());
            return new TxnResponse { Header = new(), Succeeded = true };
        }
    }
}
