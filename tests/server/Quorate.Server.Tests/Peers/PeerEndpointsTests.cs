using System.IO.Pipelines;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Quorate.Protocol;
using Quorate.Replication.Peers;
using Quorate.Server.Peers;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Tests.Peers;

public sealed class PeerEndpointsTests
{
    [Theory]
    [InlineData("/raft", "POST")]
    [InlineData("/raft/snapshot", "POST")]
    [InlineData("/raft/stream/message/5", "GET")]
    [InlineData("/quorate/database/request", "POST")]
    [InlineData("/members", "GET")]
    [InlineData("/members/hashkv", "GET")]
    [InlineData("/members/promote/5", "POST")]
    [InlineData("/version", "GET")]
    [InlineData("/downgrade/enabled", "GET")]
    [InlineData("/leases", "")]
    public async Task A_route_refuses_other_methods(string path, string allowHeader)
    {
        Member member = VirtualCluster.Started("a")[0].Running;
        var transport = new PeerTransport(new SocketsHttpHandler(), TimeProvider.System);
        transport.Start(member);
        var call = new DefaultHttpContext { Request = { Method = "PUT", Path = path } };

        await new PeerEndpoints(member, member, transport).HandleAsync(call);
        await transport.StopAsync();

        Assert.Equal((405, allowHeader), (call.Response.StatusCode, call.Response.Headers.Allow.ToString()));
    }

    [Fact]
    public void The_leader_sends_the_keys_of_a_lease_without_making_a_copy_of_all_of_them()
    {
        var cluster = VirtualCluster.Started("a");
        Member member = cluster[0].Running;
        ByteString[] keys = [.. Enumerable.Range(0, 200).Select(number => ByteString.CopyFromUtf8($"{number:D10000}"))];
        Propose(new() { LeaseGrant = new() { ID = 7, TTL = 3600 } });
        Array.ForEach(keys, key => Propose(new() { Put = new() { Key = key, Lease = 7 } }));
        using var body = new MemoryStream(capacity: 4 << 20);
        var call = new DefaultHttpContext
        {
            Request = { Method = "POST", Body = new MemoryStream(LeaseInternal.EncodeRequest(7, withKeys: true)) },
            Response = { Body = body },
        };

        long before = GC.GetAllocatedBytesForCurrentThread();
        cluster.Wait(new LeaseHandler(member).LeaseTimeToLiveAsync(call));
        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;

        LeaseTimeToLiveResponse response = LeaseInternal.DecodeResponse(body.ToArray());
        Assert.Equal((7, 3600, body.Length), (response.ID, response.GrantedTTL, call.Response.ContentLength));
        Assert.Equal(keys, response.Keys.OrderBy(key => key.ToStringUtf8(), StringComparer.Ordinal));
        Assert.InRange(allocated, 0, body.Length / 2);

        void Propose(InternalRaftRequest request) => cluster.Wait(member.ProposeAsync(request, default).AsTask());
    }

    [Fact]
    public async Task A_forwarded_list_of_keys_waits_for_the_previous_one_if_memory_is_short()
    {
        var cluster = VirtualCluster.Started("a");
        Member member = cluster[0].Running;
        member.Leases.Grant(7, 3600);
        Enumerable.Range(0, 2000).ToList().ForEach(number => member.Leases.Attach(BitConverter.GetBytes(number), 7));
        member.Options.Heap.Register(Fairness.HeapConsumer.Watchers, () => member.Options.Heap.Heap);
        var handler = new LeaseHandler(member);
        var unread = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
        DefaultHttpContext first = CallWith(unread.Writer.AsStream()), second = CallWith(Stream.Null);

        Task both = Task.WhenAll(handler.LeaseTimeToLiveAsync(first), handler.LeaseTimeToLiveAsync(second));
        Assert.Null(second.Response.ContentLength);
        await unread.Reader.CompleteAsync();
        await both.WaitAsync(TimeSpan.FromMinutes(1));

        Assert.All([first, second], call => Assert.InRange(call.Response.ContentLength!.Value, 12_000, 12_100));

        static DefaultHttpContext CallWith(Stream body) => new()
        {
            Request = { Method = "POST", Body = new MemoryStream(LeaseInternal.EncodeRequest(7, withKeys: true)) },
            Response = { Body = body },
        };
    }
}
