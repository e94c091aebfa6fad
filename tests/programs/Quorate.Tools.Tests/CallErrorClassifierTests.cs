using Grpc.Core;
using Quorate.CommandLine;
using Quorate.Etcdctl.Diagnosis;

namespace Quorate.Tools.Tests;

/// <summary>Tests which errors make etcdctl diagnose the connection and the quorum.</summary>
public sealed class CallErrorClassifierTests
{
    [Theory]
    [InlineData(StatusCode.DeadlineExceeded, "", true, true)]
    [InlineData(StatusCode.Unavailable, "no member can be reached", true, true)]
    [InlineData(StatusCode.Unknown, "context deadline exceeded", true, true)]
    [InlineData(StatusCode.Unavailable, "etcdserver: no leader", false, true)]
    [InlineData(StatusCode.Unavailable, "etcdserver: request timed out, possibly due to connection lost", false, true)]
    [InlineData(StatusCode.Unavailable, "etcdserver: unhealthy cluster", false, false)]
    [InlineData(StatusCode.Unknown, "etcdserver: too many requests", false, false)]
    [InlineData(StatusCode.NotFound, "no role is named \"no leader\"", false, false)]
    public void Wrapping_a_gRPC_error_in_a_CommandException_does_not_change_how_etcdctl_classifies_the_error(
        StatusCode code, string text, bool isUnanswered, bool mayLackQuorum)
    {
        var call = new RpcException(new Status(code, text));
        Assert.All((Exception[])[call, new CommandException(ExitCodes.Error, "failed to grant lease", call)], error =>
            Assert.Equal((isUnanswered, mayLackQuorum),
                (CallErrorClassifier.IsUnanswered(error), CallErrorClassifier.MayLackQuorum(error))));
    }

    /// <summary>
    /// The message of this usage error contains "context deadline exceeded", like the message of a real timeout.
    /// </summary>
    [Fact]
    public void Etcdctl_does_not_mistake_a_usage_error_for_a_lost_quorum() =>
        Assert.False(CallErrorClassifier.MayLackQuorum(
            CommandException.BadArguments("no member is named \"context deadline exceeded\"")));
}
