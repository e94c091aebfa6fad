using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients;

/// <summary>Tests "etcd gateway", the TCP proxy, and compares its argument errors with Go etcd (spec 06 §18).</summary>
public sealed class GatewayTests
{
    [Fact]
    public async Task The_TCP_gateway_forwards_connections_to_a_live_member_when_one_is_dead_and_a_name_is_gone()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd],
            "--heartbeat-interval=50", "--election-timeout=500");
        string address = $"{Host.Loopback().Address}:23790";
        await using RunningProgram gateway = RunningProgram.Start(Programs.Etcd,
        [
            "gateway", "start", $"--listen-addr={address}", "--retry-delay=200ms",
            $"--endpoints=gone.invalid:2379,{Ctl.EndpointsOf(cluster.Members)}",
        ]);
        var ctl = new Ctl(Programs.Etcdctl, address);
        await ctl.UntilAsync(output => output == "OK\n", "put", "k", "1");
        await cluster.Members[0].KillAsync();
        for (int call = 0; call < 3; call++)
        {
            await ctl.UntilAsync(output => output == "OK\n", "put", "k", $"{call}");
        }

        await gateway.PrintedAsync("deactivated endpoint");
        cluster.Members[0].Restart();
        await gateway.PrintedAsync("\"msg\":\"activated\"");
        Assert.Equal("k\n2\n", await ctl.RunAsync("get", "k", "--command-timeout=60s"));
        Assert.Equal(RunningProgram.EndedByTerminate, await gateway.StopAsync());
    }

    /// <summary>An argument error must have the same text, output stream and exit code as in Go etcd.</summary>
    [Theory]
    [Interop]
    [InlineData("gateway start --endpoints foo")]
    [InlineData("gateway start --endpoints foo:bar")]
    [InlineData("gateway start --listen-addr foo")]
    [InlineData("gateway start --endpoints 127.0.0.1:21451 --listen-addr 127.0.0.1:21451")]
    [InlineData("gateway start --endpoints=")]
    [InlineData("gateway start --retry-delay 5")]
    [InlineData("gateway start --nosuch")]
    [InlineData("gateway --nosuch")]
    [InlineData("grpc-proxy start --resolver-prefix x")]
    [InlineData("grpc-proxy start --resolver-ttl 5")]
    [InlineData("grpc-proxy start --listen-addr foo")]
    [InlineData("grpc-proxy start --cert x --listen-addr 127.77.9.9:0")]
    [InlineData("grpc-proxy start --nosuch")]
    [InlineData("grpc-proxy start --endpoints= --listen-addr 127.77.9.9:0")]
    public async Task Invalid_arguments_of_gateway_and_grpc_proxy_cause_the_same_errors_as_in_Go_etcd(string line)
    {
        string[] arguments = line.Split(' ');
        Command ours = await Command.RunAsync(Programs.Etcd, arguments, "");
        Command theirs = await Command.RunAsync(GoEtcd.Newest.Etcd, arguments, "");
        Assert.Equal((theirs.ExitCode, theirs.Output), (ours.ExitCode, ours.Output));
        Assert.Equal(Messages(theirs.Error), Messages(ours.Error));
    }

    /// <summary>The error lines, without log lines and without the help text, which is worded differently in Quorate.</summary>
    private static string[] Messages(string error) => [.. error.Split('\n').Where(line => line.Length > 0
        && line[0] is not ('{' or ' ') && !line.EndsWith(':') && !line.StartsWith("Use ", StringComparison.Ordinal))];
}
