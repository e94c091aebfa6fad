using Google.Protobuf;
using Grpc.Core;
using Quorate.Admin.Plans;
using Quorate.Client;
using Quorate.Protocol;

namespace Quorate.Tools.Tests.Plans;

public sealed class ChangesAtProxyTests
{
    [Fact]
    public async Task Behind_the_proxy_of_Go_etcd_only_a_list_that_ends_with_a_change_is_complete()
    {
        await using UndoCluster etcd = await UndoCluster.StartAsync();
        await etcd.PutAsync("/p/a=1", "/z=1");
        await using FakeServer proxy = await FakeServer.StartAsync(new WatchesWithoutProgress(etcd.Client));
        await using EtcdClient client = Patient.Client(proxy.Endpoint);
        var live = new LivePrefixClient(client, ByteString.CopyFromUtf8("/p/"));

        EtcdException error = await Assert.ThrowsAsync<EtcdException>(async () =>
            await LiveChangeReader.ReadAsync(live, 2, 3, default).CountAsync());
        Assert.Contains("give a member's address", error.Message);
        Assert.Equal(1, await LiveChangeReader.ReadAsync(live, 2, 2, default).CountAsync());
    }

    /// <summary>Passes a watch on under an ID of its own, and ignores progress requests.</summary>
    private sealed class WatchesWithoutProgress(EtcdClient member) : Watch.WatchBase
    {
        public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
            IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
        {
            await requestStream.MoveNext();
            var request = new WatchCreateRequest(requestStream.Current.CreateRequest) { WatchId = 0 };
            using var reader = new WatchReader(member, request, context.CancellationToken) { ReportsCreation = true };

            // The first change is at hand before the watch is confirmed, so that a busy machine cannot make the proxy seem quiet.
            WatchResponse[] responses = [await reader.ReadAsync(), await reader.ReadAsync()];
            foreach (WatchResponse response in responses)
            {
                await responseStream.WriteAsync(response);
            }

            await reader.ReadAsync();
        }
    }
}
