using Grpc.Core;
using Quorate.CommandLine;
using Quorate.Etcdctl;
using Quorate.Protocol;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class LoginTimeoutTests
{
    [Theory]
    [InlineData("get")]
    [InlineData("watch")]
    public async Task The_dial_timeout_is_the_deadline_of_the_login(string command)
    {
        var logins = new Logins();
        await using FakeServer server = await FakeServer.StartAsync(logins);
        int code = await CtlProgram.RunAsync([$"--endpoints={server.Endpoint}", "--user=a:b", "--dial-timeout=9h", command, "k"],
            new Dictionary<string, string>());
        Assert.Equal((ExitCodes.BadConnection, 9), (code, logins.Hours));
    }

    private sealed class Logins : Protocol.Auth.AuthBase
    {
        public int Hours { get; private set; }

        public override Task<AuthenticateResponse> Authenticate(AuthenticateRequest request, ServerCallContext context)
        {
            Hours = (int)Math.Round((context.Deadline - DateTime.UtcNow).TotalHours);
            throw new RpcException(new Status(StatusCode.InvalidArgument, "the test refuses the login"));
        }
    }
}
