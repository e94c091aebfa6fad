using Grpc.Core;
using Quorate.CommandLine;
using Quorate.Etcdctl.Diagnosis;

namespace Quorate.Tools.Tests;

/// <summary>Tests after which errors etcdctl checks the connection and the quorum.</summary>
public sealed class SymptomsTests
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
    public void The_error_of_a_call_decides_also_when_a_command_rewords_it(
        StatusCode code, string text, bool isUnanswered, bool mayLackQuorum)
    {
        var call = new RpcException(new Status(code, text));
        Assert.All((Exception[])[call, new CommandException(ExitCodes.Error, "failed to grant lease", call)], error =>
            Assert.Equal((isUnanswered, mayLackQuorum), (Symptoms.IsUnanswered(error), Symptoms.MayLackQuorum(error))));
    }

    [Fact]
    public void An_error_that_only_quotes_an_argument_starts_no_check() =>
        Assert.False(Symptoms.MayLackQuorum(CommandException.BadArguments("no member is named \"context deadline exceeded\"")));
}
