using Quorate.CommandLine;
using Quorate.Proxy.Gateway;
using Quorate.Proxy.Hosting;

namespace Quorate.Proxy.Tests;

/// <summary>The proxies refuse a login in an address before an error or a log line can show it.</summary>
public sealed class AddressFlagTests
{
    private const string Url = "http://app:hunter2,hunter2@host:2379";

    [Theory]
    [InlineData("listen-addr")]
    [InlineData("metrics-addr")]
    [InlineData("advertise-client-url")]
    public void The_gRPC_proxy_refuses_an_address_with_a_password(string name)
    {
        var flags = new FlagSet();
        GrpcProxyCommand.Command.Declare(flags);
        flags.Parse([$"--{name}={Url}"], out _);

        Assert.DoesNotContain("hunter2", Assert.Throws<CommandException>(() => new GrpcProxyOptions(flags)).Message);
    }

    [Fact]
    public void The_gateway_refuses_an_endpoint_with_a_password() => Assert.DoesNotContain("hunter2",
        Assert.Throws<GatewayException>(() => GatewayAddresses.ParseAll(Url.Split(','))).Message);
}
