using Microsoft.AspNetCore.Http;
using Quorate.Raft.Messages;
using Quorate.Replication.Peers;
using Quorate.Replication.Running;
using Quorate.Server.Peers;

namespace Quorate.Server.Tests.Peers;

public sealed class PeerTransportTests
{
    /// <summary>
    /// A new member may reuse the address of a removed member, and then receives Raft messages meant for the old member id. etcd
    /// once accepted such messages (spec 08 §21, B-42).
    /// </summary>
    [Fact]
    public async Task A_member_drops_a_Raft_message_that_is_addressed_to_another_member_id()
    {
        VirtualMember machine = VirtualCluster.Started("a")[0];
        var transport = new PeerTransport(new SocketsHttpHandler(), TimeProvider.System);
        transport.Start(machine.Running);

        Assert.True(transport.MayReceive(new Message { Type = MessageType.Heartbeat, To = machine.Running.Id, From = 5 }));
        Assert.False(transport.MayReceive(new Message { Type = MessageType.Heartbeat, To = 7, From = 5 }));
        await transport.StopAsync();
    }

    /// <summary>
    /// A new member's first request can arrive just as the Raft entry that adds the member is applied. The request registers the
    /// sender as a "remote" (as in etcd's rafthttp: a known address that is not yet a peer). The sender must still become a peer,
    /// because the transport opens no streams to remotes.
    /// </summary>
    [Fact]
    public async Task The_transport_registers_a_new_member_as_a_peer_even_if_that_members_first_request_races_with_AddPeer()
    {
        VirtualMember machine = VirtualCluster.Started("a")[0];
        var transport = new PeerTransport(new SocketsHttpHandler(), TimeProvider.System);
        transport.Start(machine.Running);
        string[] nowhere = ["unix://nowhere"];
        for (ulong id = 100; id < 400; id++)
        {
            using var together = new Barrier(2);
            var request = new Thread(() =>
            {
                together.SignalAndWait();
                transport.AddRemote(id, nowhere);
            });
            request.Start();
            together.SignalAndWait();
            transport.AddPeer(id, nowhere);
            request.Join();
            Assert.False(transport.Find(id)!.IsRemote);
            transport.RemovePeer(id);
        }

        await transport.StopAsync();
    }

    /// <summary>
    /// If a member accepted several snapshots at once, they would pile up while its disk hangs. Each one would block a thread and
    /// take disk space for a copy of the database.
    /// </summary>
    [Fact]
    public async Task A_member_accepts_only_one_incoming_Raft_snapshot_at_a_time()
    {
        Member member = VirtualCluster.Started("a")[0].Running;
        var transport = new PeerTransport(new SocketsHttpHandler(), TimeProvider.System);
        transport.Start(member);
        var endpoints = new PeerEndpoints(member, member, transport);
        var hanging = new System.IO.Pipelines.Pipe();
        Task first = endpoints.HandleAsync(Snapshot(hanging.Reader.AsStream()));
        Assert.False(first.IsCompleted);
        DefaultHttpContext second = Snapshot(new MemoryStream());
        await endpoints.HandleAsync(second);
        Assert.Equal(503, second.Response.StatusCode);

        await hanging.Writer.CompleteAsync();
        await first;
        DefaultHttpContext third = Snapshot(new MemoryStream());
        await endpoints.HandleAsync(third);
        Assert.Equal(400, third.Response.StatusCode);
        await transport.StopAsync();

        DefaultHttpContext Snapshot(Stream body)
        {
            var call = new DefaultHttpContext { Request = { Method = "POST", Path = "/raft/snapshot", Body = body } };
            call.Request.Headers["X-Etcd-Cluster-ID"] = member.ClusterId.ToString("x");
            call.Request.Headers["X-Server-Version"] = "3.5.0";
            return call;
        }
    }

    [Fact]
    public async Task A_malformed_raft_message_is_counted_as_a_receive_failure_for_its_sender()
    {
        Member member = VirtualCluster.Started("a")[0].Running;
        var transport = new PeerTransport(new SocketsHttpHandler(), TimeProvider.System);
        transport.Start(member);
        var call = new DefaultHttpContext { Request = { Method = "POST", Path = "/raft", Body = new MemoryStream([0xff]) } };
        call.Request.Headers["X-Etcd-Cluster-ID"] = member.ClusterId.ToString("x");
        call.Request.Headers["X-Server-Version"] = "3.5.0";
        call.Request.Headers["X-Server-From"] = "5";
        await new PeerEndpoints(member, member, transport).HandleAsync(call);
        Assert.Equal((400, 1), (call.Response.StatusCode, member.Options.Metrics.PeerReceiveFailures(5).Value));
        await transport.StopAsync();
    }

    [Fact]
    public async Task A_message_by_POST_counts_as_contact_with_a_peer_that_cannot_be_called()
    {
        Member member = VirtualCluster.Started("a")[0].Running;
        var refusing = new SocketsHttpHandler { ConnectCallback = (_, _) => throw new IOException("refused") };
        var transport = new PeerTransport(refusing, TimeProvider.System);
        transport.Start(member);
        transport.AddRemote(5, ["http://127.0.0.1:0"]);
        byte[] body = RaftWire.Encode(new Message { Type = MessageType.HeartbeatResp, From = 5, To = member.Id });
        var call = new DefaultHttpContext { Request = { Method = "POST", Path = "/raft", Body = new MemoryStream(body) } };
        call.Request.Headers["X-Etcd-Cluster-ID"] = member.ClusterId.ToString("x");
        call.Request.Headers["X-Server-Version"] = "3.5.0";
        Assert.Null(((IPeerTransport)transport).SinceLastContact(5));
        await new PeerEndpoints(member, member, transport).HandleAsync(call);
        Assert.NotNull(((IPeerTransport)transport).SinceLastContact(5));
        await transport.StopAsync();
    }
}
