using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Net.Client;
using Quorate.Protocol;
using Quorate.Server.Hosting;
using static Quorate.Server.Tests.Api.Calls;
using WatchCall = Grpc.Core.AsyncDuplexStreamingCall<Quorate.Protocol.WatchRequest, Quorate.Protocol.WatchResponse>;

namespace Quorate.Server.Tests.Api;

/// <summary>The lists with which a member answers one progress request for all streams of a connection.</summary>
public sealed class QuietWatchTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-quiet-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task A_list_names_the_revision_after_the_last_event_of_each_watch_of_the_connection_that_is_up_to_date()
    {
        const int Idle = QuietWatches.MaxPerList + 10, Changed = 1001, Future = 1002, Foreign = 1003;
        await using EtcdServer server = await EtcdServer.StartAsync(new EtcdServerOptions
        {
            DataDirectory = _directory.FullName,
            ListenClientUrls = ["http://127.0.0.1:0"],
            ListenPeerUrls = ["http://127.0.0.1:0"],
            Flags = { ["unsafe-no-fsync"] = "true" },
        });
        using var socket = new TcpClient("127.0.0.1", new Uri(server.ClientUrls[0]).Port);
        int port = ((IPEndPoint)socket.Client.LocalEndPoint!).Port;
        using var handler = new SocketsHttpHandler { ConnectCallback = (_, _) => new(socket.GetStream()) };
        using GrpcChannel channel = GrpcChannel.ForAddress(server.ClientUrls[0], new() { HttpHandler = handler });
        using GrpcChannel elsewhere = GrpcChannel.ForAddress(server.ClientUrls[0]);
        using WatchCall asking = await WatchAsync(channel, Enumerable.Range(1, Idle), "idle");
        using WatchCall changed = await WatchAsync(channel, [Changed], "changed");
        using WatchCall future = await WatchAsync(channel, [Future], "idle", start: 100);
        using WatchCall foreign = await WatchAsync(elsewhere, [Foreign], "idle");
        foreach (string key in (string[])["other", "changed", "other"])
        {
            await new KV.KVClient(channel).PutAsync(new PutRequest { Key = Bytes(key) });
        }

        await asking.RequestStream.WriteAsync(new() { ProgressRequest = QuietWatches.CreateRequest([port]) });

        List<(long Id, long Since)> listed = [];
        while (await asking.ResponseStream.MoveNext() && asking.ResponseStream.Current is { WatchId: not -1 } response)
        {
            QuietWatchList list = QuietWatches.ListOf(response);
            Assert.Equal((QuietWatches.ResponseId, 4), (response.WatchId, response.Header.Revision));
            Assert.InRange(list.Ids.Count, 1, QuietWatches.MaxPerList);
            listed.AddRange(list.Ids.Zip(list.Since));
        }

        Assert.Equal([.. Enumerable.Range(1, Idle).Select(id => ((long)id, 2L)), (Changed, 4)], listed.Order());

        // A request that has passed a load balancer comes from another port than it names.
        await asking.RequestStream.WriteAsync(new() { ProgressRequest = QuietWatches.CreateRequest([port - 1]) });
        Assert.True(await asking.ResponseStream.MoveNext() && asking.ResponseStream.Current.WatchId == -1);
    }

    private static async Task<WatchCall> WatchAsync(GrpcChannel channel,
        IEnumerable<int> ids, string key, long start = 0)
    {
        WatchCall call = new Watch.WatchClient(channel).Watch(deadline: DateTime.UtcNow.AddMinutes(1));
        foreach (int id in ids)
        {
            await call.RequestStream.WriteAsync(
                new() { CreateRequest = new() { Key = Bytes(key), WatchId = id, StartRevision = start } });
            Assert.True(await call.ResponseStream.MoveNext());
        }

        return call;
    }
}
