using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients;

[Interop]
public sealed class ReadLimitInteropTests
{
    /// <summary>Go's mutex reads each time that an earlier waiter leaves, and gives up at any error.</summary>
    [Fact]
    public async Task A_waiting_mutex_of_Go_gets_its_lock_while_the_lists_of_its_user_are_refused()
    {
        string application = $"{Programs.Root}/artifacts/applications/go";
        Needs.Require(File.Exists(application), "the applications are not built");
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], "--bcrypt-cost=4");
        Ctl ctl = Ctl.To(cluster.Members[0]) with { Options = ["--dial-timeout=1m", "--command-timeout=1m"] };
        string[] setUp =
        [
            "put /list/1 v", "put /list/2 v", "put /election/a/1 v", "put /election/a/2 v", "user add root:p",
            "user grant-role root root", "user add app:secret", "user grant-role app root",
            "limit set user app --read-bytes-per-second=0", "auth enable",
        ];
        foreach (string line in setUp)
        {
            await ctl.RunAsync(line.Split(' '));
        }

        await using RunningProgram go = RunningProgram.Start(application, ["a", ctl.Endpoints]);
        await go.PrintedAsync("is limited to 0 read bytes per second");
        await ctl.UntilAsync(keys => keys.Split("/election/a/").Length == 4, "--user=root:p", "get", "/election/", "--prefix");
        await ctl.RunAsync("--user=root:p", "del", "/election/a/2");
        await ctl.RunAsync("--user=root:p", "del", "/election/a/1");

        await go.PrintedAsync("acquired");
        Assert.DoesNotContain("wait stopped", go.Output);
        Assert.DoesNotContain("failed get", go.Output);
        await ctl.RunAsync("--user=app:secret", "endpoint", "health");
    }
}
