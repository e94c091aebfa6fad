using Microsoft.AspNetCore.Http;
using Quorate.Raft.Messages;
using Quorate.Server.Peers;

namespace Quorate.Server.Tests.Peers;

public sealed class TermBoundProposalCodecTests
{
    /// <summary>
    /// Quorate forwards some proposals with a message type that Raft does not know, so that Go etcd members ignore them. A
    /// Quorate member's peer HTTP handler converts that type back to a normal proposal.
    /// </summary>
    [Fact]
    public async Task Raft_ignores_a_forwarded_proposal_with_a_Quorate_only_message_type_unless_the_type_is_converted_back()
    {
        var cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember leader = cluster.Leader, follower = cluster.Machines.First(machine => machine != leader);
        cluster.Loses = message => message.Type == MessageType.Prop;
        _ = cluster.Propose(follower, "key", "value", TestContext.Current.CancellationToken);
        cluster.Settle();
        Message sent = TermBoundProposalCodec.ToWire(follower.Sent.Last(message => message.Type == MessageType.Prop));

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
