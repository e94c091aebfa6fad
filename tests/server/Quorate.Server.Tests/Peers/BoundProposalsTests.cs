using Microsoft.AspNetCore.Http;
using Quorate.Raft;
using Quorate.Replication.Tests.Members;
using Quorate.Server.Peers;

namespace Quorate.Server.Tests.Peers;

public sealed class BoundProposalsTests
{
    [Fact]
    public async Task Raft_ignores_a_proposal_with_a_Quorate_specific_message_type_unless_the_peer_endpoint_has_converted_it()
    {
        var cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember leader = cluster.Leader, follower = cluster.Machines.First(machine => machine != leader);
        cluster.Loses = message => message.Type == MessageType.Prop;
        _ = cluster.Propose(follower, "key", "value", TestContext.Current.CancellationToken);
        cluster.Settle();
        Message sent = BoundProposals.ToWire(follower.Sent.Last(message => message.Type == MessageType.Prop));

        leader.Running.Receive(sent);
        cluster.Settle();
        Assert.Null(VirtualCluster.Peek(leader, "key"));

        var transport = new PeerTransport(new SocketsHttpHandler(), TimeProvider.System);
        transport.Start(leader.Running);
        var body = new MemoryStream(RaftWire.Encode(sent));
        var call = new DefaultHttpContext { Request = { Method = "POST", Path = "/raft", Body = body } };
        call.Request.Headers["X-Etcd-Cluster-ID"] = leader.Running.ClusterId.ToString("x");
        call.Request.Headers["X-Server-Version"] = "3.5.0";
        await new PeerEndpoints(leader.Running, leader.Running, transport).HandleAsync(call);
        await transport.StopAsync();
        cluster.Settle();
        Assert.Equal("value", VirtualCluster.Peek(leader, "key"));
    }
}
