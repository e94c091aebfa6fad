using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class MirrorCommandTests
{
    /// <summary>With a megabyte each, these changes do not fit into the largest HTTP/2 window.</summary>
    private static readonly int[] s_revisions = [.. Enumerable.Range(2, 32)];

    [Fact]
    public async Task A_mirror_with_a_slow_destination_survives_the_compaction_of_its_source()
    {
        var source = new Source();
        var destination = new Destination(source.Compacted.Task);
        await using FakeServer server = await FakeServer.StartAsync(source, destination);

        (_, _, string error) = await InProcessEtcdctl.RunAsync(
            [$"--endpoints={server.Endpoint}", "--dial-timeout=1m", "make-mirror", "--rev=2", server.Endpoint]);

        Assert.Equal(s_revisions.Select(revision => $"{revision}"), destination.Keys);
        Assert.DoesNotContain("compacted", error);
    }

    /// <summary>Sends all changes to the first watch, and then cancels it. For later watches, they are compacted.</summary>
    private sealed class Source : Watch.WatchBase
    {
        public TaskCompletionSource Compacted { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            await requestStream.MoveNext();
            long id = requestStream.Current.CreateRequest.WatchId;
            await SendAsync(new() { Created = true });
            if (Compacted.Task.IsCompleted)
            {
                await SendAsync(new() { Canceled = true, CompactRevision = s_revisions[^1] });
                return;
            }

            try
            {
                ByteString value = ByteString.CopyFrom(new byte[1 << 20]);
                foreach (int revision in s_revisions)
                {
                    ByteString key = ByteString.CopyFromUtf8($"{revision}");
                    var pair = new KeyValue { Key = key, Value = value, ModRevision = revision };
                    await SendAsync(new() { Events = { new Event { Kv = pair } } });
                }

                await SendAsync(new() { Canceled = true, CancelReason = "enough" });
            }
            finally
            {
                Compacted.SetResult();
            }

            // Ending the call now would reset the stream, and the client could lose responses that it has not read yet.
            await requestStream.ReadAllAsync().CountAsync();

            Task SendAsync(WatchResponse response) =>
                responseStream.WriteAsync(new(response) { WatchId = id, Header = new() { Revision = s_revisions[^1] } });
        }
    }

    private sealed class Destination(Task ready) : KV.KVBase
    {
        public ConcurrentQueue<string> Keys { get; } = new();

        public override async Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context)
        {
            await ready;
            Keys.Enqueue(request.Success.Single().RequestPut.Key.ToStringUtf8());
            return new TxnResponse { Header = new(), Succeeded = true };
        }
    }
}
