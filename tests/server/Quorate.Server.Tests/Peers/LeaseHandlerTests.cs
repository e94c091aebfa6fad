using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Quorate.Protocol;
using Quorate.Server.Peers;

namespace Quorate.Server.Tests.Peers;

public sealed class LeaseHandlerTests
{
    [Fact]
    public async Task A_forwarded_renewal_does_not_wait_for_the_applier()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b", "c");
        VirtualMember leader = cluster.Leader;
        var grant = new InternalRaftRequest { LeaseGrant = new LeaseGrantRequest { ID = 7, TTL = 60 } };
        cluster.Wait(leader.Running.ProposeAsync(grant, CancellationToken.None).AsTask());
        leader.MayRun = loop => loop != "applier";
        cluster.Put(cluster.Machines.First(machine => machine != leader), "key", "unapplied");
        var response = new MemoryStream();
        var http = new DefaultHttpContext
        {
            Request = { Method = "POST", Body = new MemoryStream(new LeaseKeepAliveRequest { ID = 7 }.ToByteArray()) },
            Response = { Body = response },
        };

        Task renewing = new LeaseHandler(leader.Running).RenewLeaseAsync(http);
        await Eventually.HoldsAsync(() =>
        {
            cluster.Settle();
            return renewing.IsCompleted;
        });

        Assert.Equal(60, LeaseKeepAliveResponse.Parser.ParseFrom(response.ToArray()).TTL);
    }
}
