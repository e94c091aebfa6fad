using System.Net;
using System.Net.Sockets;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl;
using Quorate.Etcdctl.Commands;
using Quorate.Etcdutl;
using Quorate.Etcdutl.Commands;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class ConnectionFlagsTests
{
    [Theory]
    [InlineData("changes", 30)]
    [InlineData("undo", 30)]
    [InlineData("backup run", 10)]
    public async Task Etcdutl_has_all_connection_flags_of_etcdctl_and_its_own_default_timeout(string command, int seconds)
    {
        IEnumerable<string> missing = CtlProgram.Table.GlobalFlags().All.Select(flag => flag.Name)
            .Except(Parse(command).All.Select(flag => flag.Name));

        Assert.Equal(["debug", "hex"], missing);
        Assert.Equal(TimeSpan.FromSeconds(seconds), (await ReadAsync(command)).CallTimeout);
    }

    [Theory]
    [InlineData("--dial-timeout=3s --keepalive-time=1m --keepalive-timeout=9s", 3, 60, 9)]
    [InlineData("--dial-timeout=1ms --keepalive-time=1s --keepalive-timeout=1ms", 2, 10, 1)]
    [InlineData("--dial-timeout=0s --keepalive-time=0s --keepalive-timeout=0s", 2, -0.001, 20)]
    public async Task Times_and_sizes_mean_the_same_in_both_tools(string flags, double dial, double ping, double pingTimeout)
    {
        flags += " --command-timeout=7s --max-request-bytes=11 --max-recv-bytes=12";
        using CtlContext context = Etcdctl($"get {flags}");
        await using EtcdClient client = await context.ConnectAsync(["unix:absent"]);

        Assert.All([client.Options, await ReadAsync($"changes {flags}")], options => Assert.Equal(
            (dial, ping, pingTimeout, 7, 11, 12),
            (options.ConnectTimeout.TotalSeconds, options.KeepAliveTime.TotalSeconds, options.KeepAliveTimeout.TotalSeconds,
                options.CallTimeout?.TotalSeconds, options.MaxSendBytes, options.MaxReceiveBytes)));
    }

    [Theory]
    [InlineData("--user=a:b:c", "a", "b:c", null)]
    [InlineData("--user=a:b --password=c", "a:b", "c", null)]
    [InlineData("--user=a:", null, null, null)]
    [InlineData("--user=a --auth-jwt-token=t", null, null, "t")]
    public async Task Credentials_follow_the_rules_of_etcdctl(string flags, string? user, string? password, string? token)
    {
        EtcdClientOptions options = await ReadAsync($"changes {flags}");

        Assert.Equal((user, password, token), (options.User, options.Password, options.Token));
    }

    [Fact]
    public async Task The_destination_of_a_mirror_shares_the_times_but_not_the_security_settings_of_the_source()
    {
        using CtlContext context = Etcdctl("make-mirror --keepalive-time=1m --auth-jwt-token=t --insecure-skip-tls-verify");
        await using EtcdClient client = await context.ConnectToDestinationAsync("unix:absent", MirrorCommand.Destination);

        Assert.Equal(TimeSpan.FromMinutes(1), client.Options.KeepAliveTime);
        Assert.Null(client.Options.Token);
        Assert.Null(client.Options.Tls);
    }

    [Fact]
    public async Task Etcdutl_prefers_its_flags_to_variables_and_refuses_only_invalid_variables_that_concern_TLS()
    {
        EtcdClientOptions options = await ReadAsync("undo --endpoints=a:1 --user=u", ("ETCDCTL_USER", "other"),
            ("ETCDCTL_PASSWORD", "p"), ("ETCDCTL_DISCOVERY_SRV", "not..a..domain"), ("ETCDCTL_COMMAND_TIMEOUT", "soon"));

        Assert.Equal(("a:1", "u", "p", TimeSpan.FromSeconds(30)),
            (Assert.Single(options.Endpoints), options.User, options.Password, options.CallTimeout));
        await Assert.ThrowsAsync<CommandException>(() => ReadAsync("undo", ("ETCDCTL_INSECURE_TRANSPORT", "never")));
    }

    [Fact]
    public async Task Etcdutl_prefers_a_profile_on_its_command_line_to_the_variable_of_the_secret() =>
        Assert.Contains("absent.profile", (await Assert.ThrowsAsync<CommandException>(() =>
            ReadAsync("undo --endpoints=a:1 --profile=absent.profile", ("ETCDCTL_CLUSTER_SECRET", "absent.secret")))).Message);

    [Theory]
    [InlineData(":9379", true)]
    [InlineData("http://:9379", true)]
    [InlineData("localhost:9379", false)]
    [InlineData("9379", false)]
    public void A_metrics_address_with_an_empty_host_means_all_interfaces(string text, bool isEverywhere)
    {
        IPAddress all = Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;

        Assert.Equal(new IPEndPoint(isEverywhere ? all : IPAddress.Loopback, 9379), MetricsServer.Parse(text));
    }

    private static CtlContext Etcdctl(string line)
    {
        (CtlCommand? command, _, IReadOnlyList<string> rest) = CtlProgram.Table.Find(line.Split(' '));
        FlagSet flags = CtlProgram.Table.FlagsOf(command!);
        return new CtlContext(command!, flags, flags.Parse(rest, out int dashes), dashes, new Dictionary<string, string>());
    }

    private static FlagSet Parse(string line)
    {
        (UtlCommand? command, _, IReadOnlyList<string> rest) = UtlProgram.Table.Find(line.Split(' '));
        FlagSet flags = UtlProgram.Table.FlagsOf(command!);
        flags.Parse(rest, out _);
        return flags;
    }

    private static Task<EtcdClientOptions> ReadAsync(string line, params (string Name, string Value)[] variables) =>
        ConnectionFlagReader.ReadAsync(Parse(line), name => Array.Find(variables, variable => variable.Name == name).Value);
}
