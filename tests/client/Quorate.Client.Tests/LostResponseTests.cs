using Grpc.Core;
using Quorate.Client.Connections;

namespace Quorate.Client.Tests;

public sealed class LostResponseTests
{
    [Theory]
    [InlineData("Received message exceeds the maximum configured message size.", true)]
    [InlineData("etcdserver: the request was applied, but its response cannot be sent: its revision has been compacted", true)]
    [InlineData("etcdserver: the member's response of 9 bytes is too large for the proxy's memory", true)]
    [InlineData("trying to send message larger than max (9 vs. 8)", false)]
    [InlineData("grpc: received message larger than max (3000000 vs. 2097152)", false)]
    [InlineData("etcdserver: mvcc: database space exceeded", false)]
    [InlineData("etcdserver: the memory for requests and responses is used up; send fewer or smaller calls", false)]
    public void RESOURCE_EXHAUSTED_leaves_the_outcome_of_a_write_open_unless_it_refuses_the_request(string text, bool isOpen)
    {
        var error = new RpcException(new Status(StatusCode.ResourceExhausted, text));

        Assert.Equal(isOpen, CallFailure.Explain(error, isRead: false).MayHaveHappened);
    }
}
