using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;
using Status = Grpc.Core.Status;

namespace Quorate.Client.Tests;

public sealed class LostResponseTests
{
    private static readonly PutRequest s_twoBytes = new() { Lease = 1 };

    [Theory]
    [InlineData("Received message exceeds the maximum configured message size.", true)]
    [InlineData("etcdserver: the request was applied, but its response cannot be sent: its revision has been compacted", true)]
    [InlineData("etcdserver: the member's response of 9 bytes is too large for the proxy's memory", true)]
    [InlineData("trying to send message larger than max (2 vs. 1)", false)]
    [InlineData("grpc: received message larger than max (2 vs. 1)", false)]
    [InlineData("grpc: received message larger than max (3000002 vs. 2097152)", true)]
    [InlineData("etcdserver: mvcc: database space exceeded", true)]
    [InlineData("etcdserver: the memory for requests and responses is used up; send fewer or smaller calls", false)]
    public void RESOURCE_EXHAUSTED_leaves_the_outcome_of_a_write_open_unless_it_refuses_the_request(string text, bool isOpen)
    {
        Assert.Equal(isOpen, Explain(StatusCode.ResourceExhausted, text).MayHaveHappened);
        Assert.False(CallFailure.Explain(new(new Status(StatusCode.ResourceExhausted, text)), isRead: true).MayHaveHappened);
    }

    [Theory]
    [InlineData(StatusCode.Unknown)]
    [InlineData(StatusCode.Aborted)]
    [InlineData(StatusCode.DataLoss)]
    public void An_unknown_error_may_have_happened(StatusCode code) =>
        Assert.True(Explain(code, "etcdserver: something new").MayHaveHappened);

    [Fact]
    public void Each_error_of_etcd_means_the_same_when_its_proxy_has_replaced_the_code() => Assert.All(
        typeof(EtcdErrors).GetProperties().Select(property => (EtcdException)property.GetValue(null)!), error =>
        {
            EtcdException direct = Explain(error.Code, error.Message), proxied = Explain(StatusCode.Unknown, error.Message);
            Assert.Equal((direct.MayHaveHappened, direct.IsTransient), (proxied.MayHaveHappened, proxied.IsTransient));
            Assert.True(direct.IsTransient || !error.IsTransient);
            Assert.True(direct.MayHaveHappened || !error.Message.Contains("timed out", StringComparison.Ordinal));
        });

    private static EtcdException Explain(StatusCode code, string text) =>
        CallFailure.Explain(new RpcException(new Status(code, text)), isRead: false, s_twoBytes);
}
