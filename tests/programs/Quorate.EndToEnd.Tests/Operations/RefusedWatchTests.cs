using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>The commands that use a watch internally, for a user whose limit allows none.</summary>
public sealed class RefusedWatchTests : IAsyncLifetime
{
    private const string Root = "--user=root:p";

    private TestCluster _cluster = null!;

    private Ctl Etcdctl => Ctl.To(_cluster.Members[0]);

    public async ValueTask InitializeAsync()
    {
        _cluster = await TestCluster.StartAsync([Programs.Etcd], "--bcrypt-cost=4");
        string[] commands =
        [
            "put e/1 first", "user add root:p", "user add u:p", "role add r", "role grant-permission r read e/ --prefix",
            "user grant-role u r", "limit set user u --watchers=0", "auth enable",
        ];
        foreach (string command in commands)
        {
            await Etcdctl.RunAsync(command.Split(' '));
        }
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Changes_names_the_limit()
    {
        await using RunningProgram changes = Start("changes", "e/");
        Assert.Equal(1, await changes.ExitAsync());
        Assert.Contains("watchers", changes.Output);
    }

    [Fact]
    public async Task The_listener_of_an_election_still_shows_a_new_value()
    {
        await using RunningProgram listener = Start("elect", "-l", "e");
        await Eventually.HoldsAsync(() => listener.Output.Contains("first", StringComparison.Ordinal));
        await Etcdctl.RunAsync(Root, "put", "e/1", "second");
        await Eventually.HoldsAsync(() => listener.Output.Contains("second", StringComparison.Ordinal));
    }

    private RunningProgram Start(params string[] command) =>
        RunningProgram.Start(Programs.Etcdctl, [$"--endpoints={Ctl.EndpointsOf(_cluster.Members)}", "--user=u:p", .. command]);
}
