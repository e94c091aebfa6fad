using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Etcdctl;
using Quorate.Etcdctl.Commands;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class CommandTimeoutTests
{
    private const string Nowhere = "--endpoints=unix:missing.sock";

    [Theory]
    [InlineData("user list", null, 7)]
    [InlineData("role get r", null, 7)]
    [InlineData("txn", null, 7)]
    [InlineData("lease list", null, 7)]
    [InlineData("lease timetolive 1", null, 7)]
    [InlineData("lease keep-alive --once 1", null, 7)]
    [InlineData("check perf", null, null)]
    [InlineData("get k", 5, 7)]
    [InlineData("lease grant 1", 5, 7)]
    [InlineData("lease keep-alive 1", null, null)]
    [InlineData("watch k", null, null)]
    [InlineData("lock l", null, null)]
    [InlineData("elect e", null, null)]
    [InlineData("make-mirror other", null, null)]
    public async Task An_explicit_timeout_limits_the_calls_of_every_command_that_does_not_stream(
        string command, int? byDefault, int? withFlag) =>
        Assert.Equal((byDefault, withFlag), (await SecondsAsync(command), await SecondsAsync($"{command} --command-timeout=7s")));

    [Fact]
    public async Task A_timeout_of_zero_does_not_fail_a_command_for_which_etcd_ignores_it() =>
        Assert.Null(await SecondsAsync("user list --command-timeout=0"));

    /// <summary>The unit that checks the settings of a drain relies on this.</summary>
    [Theory]
    [InlineData("user list", ExitCodes.Error)]
    [InlineData("role get r", ExitCodes.Error)]
    [InlineData("txn", ExitCodes.Error)]
    [InlineData("lease list", ExitCodes.BadConnection)]
    [InlineData("lease timetolive 1", ExitCodes.BadConnection)]
    [InlineData("lease keep-alive --once 1", ExitCodes.BadConnection)]
    [InlineData("check perf", ExitCodes.Error)]
    public async Task The_variable_ends_a_command_that_finds_no_member(string command, int expected)
    {
        (int code, _, string error) = await InProcessEtcdctl
            .RunAsync([Nowhere, .. command.Split(' ')], input: "\n\n\n", environment: ("ETCDCTL_COMMAND_TIMEOUT", "10ms"))
            .WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);

        Assert.Equal(expected, code);
        Assert.Contains("context deadline exceeded: unix:missing.sock", error);
    }

    private static async Task<int?> SecondsAsync(string line)
    {
        (CtlCommand? command, _, IReadOnlyList<string> rest) = CtlProgram.Table.Find([.. line.Split(' '), Nowhere]);
        FlagSet flags = CtlProgram.Table.FlagsOf(command!);
        using var context =
            new CtlContext(command!, flags, flags.Parse(rest, out int dashes), dashes, new Dictionary<string, string>());
        await using EtcdClient client = await context.ConnectAsync();
        return client.Options.CallTimeout?.Seconds;
    }
}
