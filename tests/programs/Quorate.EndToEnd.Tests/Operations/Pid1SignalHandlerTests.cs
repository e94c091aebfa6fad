using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>The programs as the command of a container, which is process 1.</summary>
[Interop]
public sealed class Pid1SignalHandlerTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-init-");
    private readonly Host _host = Host.Loopback();

    private string[] Etcd =>
    [
        Programs.Etcd, $"--data-dir={_directory.FullName}/data", $"--listen-peer-urls={_host.PeerUrl}",
        $"--listen-client-urls={_host.ClientUrl}", $"--advertise-client-urls={_host.ClientUrl}",
    ];

    private string[] Etcdctl => [Programs.Etcdctl, $"--endpoints={_host.ClientUrl}"];

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData("HUP", 129)]
    [InlineData("INT", 130)]
    [InlineData("QUIT", 131)]
    [InlineData("TERM", 143)]
    public async Task A_signal_ends_the_gateway_of_the_rescue_pod(string signal, int code)
    {
        await using RunningProgram gateway = InContainer([Programs.Etcd, "gateway", "start",
            $"--listen-addr={new Uri(_host.PeerUrl).Authority}", $"--endpoints={_host.ClientUrl}"]);
        await gateway.PrintedAsync("ready to proxy");

        Assert.Equal(code, await StopAsync(gateway, signal));
    }

    [Fact]
    public async Task Programs_that_handle_SIGTERM_still_end_gracefully()
    {
        await using RunningProgram member = InContainer(Etcd);
        await member.PrintedAsync("ready to serve");
        await using RunningProgram holder = InContainer([.. Etcdctl, "lock", "a"]),
            watcher = InContainer([.. Etcdctl, "watch", "--prefix", "--rev=1", "a"]);
        await holder.PrintedAsync("a/");

        Assert.Equal(0, await StopAsync(holder, "TERM"));
        await watcher.PrintedAsync("DELETE");
        Assert.Equal(RunningProgram.EndedByTerminate, await StopAsync(watcher, "TERM"));
        Assert.Equal(0, await StopAsync(member, "TERM"));
        await member.PrintedAsync("received signal; shutting down");
    }

    private static RunningProgram InContainer(string[] command)
    {
        Needs.Require(Environment.UserName == "root", "only root can make a PID namespace");
        return RunningProgram.Start("unshare", ["--pid", "--kill-child", "env", "--default-signal", .. command]);
    }

    private static async Task<int> StopAsync(RunningProgram container, string signal)
    {
        await Command.OutputAsync("pkill", [$"-{signal}", $"--parent={container.Id}"]);
        return await container.ExitAsync();
    }
}
