using Grpc.Core;
using Quorate.DistributedLock;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;

namespace Quorate.Client.Tests;

public sealed class SemaphoreTests
{
    /// <summary>
    /// The fake server stores the key of the first put but returns Unavailable, as if the response had been lost.
    /// </summary>
    [Fact]
    public async Task Acquiring_a_semaphore_retries_a_put_whose_response_was_lost()
    {
        var keys = new Keys();
        await using FakeServer server = await FakeServer.StartAsync(keys, new FakeLeases());
        await using var client = new EtcdClient(server.Endpoint);
        var provider = new EtcdDistributedSynchronizationProvider(client);
        await using EtcdDistributedSynchronizationHandle held = await provider.CreateSemaphore("s", 1).AcquireAsync();
        Assert.Equal((2, 5), (keys.Puts, held.FencingToken));
    }

    private sealed class Keys : KV.KVBase
    {
        private readonly KeyValue _pair = new() { CreateRevision = 5 };

        public int Puts { get; private set; }

        public override Task<PutResponse> Put(PutRequest request, ServerCallContext context)
        {
            _pair.Key = request.Key;
            return ++Puts == 1 ? throw new RpcException(new Status(StatusCode.Unavailable, "the answer was lost"))
                : Task.FromResult(new PutResponse { Header = new ResponseHeader { Revision = 6 } });
        }

        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context) =>
            Task.FromResult(new RangeResponse { Header = new ResponseHeader { Revision = 6 }, Kvs = { _pair }, Count = 1 });
    }
}
