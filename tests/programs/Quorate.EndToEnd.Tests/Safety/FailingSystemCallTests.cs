using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Safety;

/// <summary>
/// Injects failures into system calls that the simulation tests do not cover: those for mmap, sockets, child processes and
/// restoring a snapshot. The first run makes the first invocation of a system call fail, the second run the second invocation,
/// and so on. QUORATE_FAILING_CALLS sets the maximum number of runs per system call (1 by default).
/// </summary>
[Interop]
public sealed class FailingSystemCallTests(ITestOutputHelper output)
{
    /// <summary>A member whose system call fails must keep serving, or exit and recover on restart.</summary>
    [Fact]
    public async Task A_member_loses_no_data_when_a_system_call_fails()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        ClusterMember subject = cluster.Members[2];
        int written = 0;
        await TryEachAsync(Programs.Etcd, $"{subject.DataDirectory}/member/snap/db",
        [
            "mmap:error=ENOMEM", "socket:error=EMFILE", "bind:error=EADDRINUSE", "listen:error=EADDRINUSE",
            "accept4:error=EMFILE", "connect:error=ENETUNREACH", "setsockopt:error=ENOBUFS", "epoll_ctl:error=ENOSPC",
            "sendto:error=EPIPE", "recvfrom:error=ECONNRESET",
        ], async program =>
        {
            await subject.Program!.StopAsync();
            await Ctl.To(cluster.Members[0]).UntilAsync(_ => true, "put", $"key/{++written}", "value");
            subject.Executable = program.Path;
            subject.Restart();
            await Eventually.HoldsAsync(async () =>
            {
                if (subject.Program.HasExited && subject.Executable == program.Path)
                {
                    Assert.True(await subject.Program.ExitAsync() == 1, subject.Program.Output);
                    subject.Executable = Programs.Etcd;
                    subject.Restart();
                }

                Command read = await Ctl.To(subject).TryAsync("get", "--prefix", "key/", "--command-timeout=1s");
                Assert.True(read.ExitCode != 0 || read.Output.AsSpan().Count("value") == written, read.Output);
                return read.ExitCode == 0;
            }, () => $"the member neither serves nor ends:\n{subject.Program.Output}", seconds: 30);
        });
        await cluster.AssertEqualHashesAsync();
    }

    [Fact]
    public async Task A_snapshot_restore_can_be_retried_if_a_failed_system_call_aborts_it()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        string snapshot = cluster.Members[0].DataDirectory + ".db", target = cluster.Members[0].DataDirectory + ".restored";
        await Ctl.To(cluster.Members[0]).RunAsync("put", "key", "value");
        await Ctl.To(cluster.Members[0]).RunAsync("snapshot", "save", snapshot);
        string[] restore = ["snapshot", "restore", snapshot, "--data-dir", target];
        await TryEachAsync(Programs.Etcdutl, null,
        [
            "mkdir:error=ENOSPC", "pwrite64:error=ENOSPC", "fdatasync:error=EIO", "fsync:error=EIO", "rename:error=EIO",
            "fallocate:error=ENOSPC", "fchmod:error=EIO",
        ], async program =>
        {
            if (await Command.RunAsync(program.Path, restore) is { ExitCode: not 0 } failed)
            {
                Assert.True(failed.ExitCode == 1, failed.Error);
                await Command.OutputAsync(Programs.Etcdutl, restore);
            }

            await Command.OutputAsync(Programs.Etcdutl, ["check", target]);
            Assert.Equal("value", Assert.Single(StoreHistory.Load(target).Keys).Value.ToStringUtf8());
            Directory.Delete(target, recursive: true);
        });
    }

    [Fact]
    public async Task Etcdctl_lock_releases_the_lock_if_its_command_cannot_be_started()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        var ctl = Ctl.To(cluster.Members[0]);
        await TryEachAsync(Programs.Etcdctl, "/usr/bin/true", ["execve:error=ENOMEM"], async program =>
        {
            Command locked = await (ctl with { Program = program.Path }).TryAsync("lock", "name", "/usr/bin/true");
            Assert.Equal(program.Failed.Length > 0 ? 1 : 0, locked.ExitCode);
            Assert.Equal("", await ctl.RunAsync("get", "--prefix", "name"));
        });
    }

    [Fact]
    public async Task The_TCP_gateway_and_the_metrics_endpoint_of_etcdutl_backup_survive_an_epoll_ctl_failure()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        string address = $"{Host.Loopback().Address}:23790", endpoints = $"--endpoints={Ctl.EndpointsOf(cluster.Members)}";
        await ServeMetricsAsync(Programs.Etcd, "gateway", "start", $"--listen-addr={address}", endpoints);
        await ServeMetricsAsync(Programs.Etcdutl, "backup", "run", $"--to={cluster.Members[0].DataDirectory}.backup",
            $"--metrics-addr={address}", endpoints);

        Task ServeMetricsAsync(string executable, params string[] arguments) =>
            TryEachAsync(executable, null, ["epoll_ctl:error=ENOSPC"], async program =>
            {
                await using RunningProgram running = RunningProgram.Start(program.Path, arguments);

                // Connect only after the program has started. It would accept an already queued connection without calling
                // epoll_ctl, which is the call that must fail here.
                await Eventually.HoldsAsync(() => Task.FromResult(running.Output.Contains("following the cluster")
                    || running.Output.Contains("ready to proxy")), () => running.Output, seconds: 30);
                using var http = new HttpClient { Timeout = TimeSpan.FromSeconds(2) };

                // Each request must use a new connection.
                http.DefaultRequestHeaders.ConnectionClose = true;
                int answers = 0;
                await Eventually.HoldsAsync(async () =>
                {
                    Task asking = http.GetStringAsync($"http://{address}/metrics");
                    await asking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                    return asking.IsCompletedSuccessfully && ++answers == 3;
                }, () => running.Output, seconds: 30);
            });
    }

    /// <param name="file">If set, mmap and execve fail only for this file, so that the .NET runtime can still start.</param>
    private async Task TryEachAsync(string executable, string? file, string[] faults, Func<FailingProgram, Task> check)
    {
        int most = int.TryParse(Environment.GetEnvironmentVariable("QUORATE_FAILING_CALLS"), out int given) ? given : 1;
        int places = 0;
        foreach (string fault in faults)
        {
            for (int number = 1, failed = 1; number <= most && failed > 0; number++, places += failed)
            {
                output.WriteLine($"{fault}, call {number}");
                using var program = new FailingProgram(executable, $"{fault}:when={number}",
                    fault.Split(':')[0] is "mmap" or "execve" ? file : null);
                await check(program);
                failed = program.Failed.Length;
            }
        }

        output.WriteLine($"{places} calls failed, without a finding");
        Assert.NotEqual(0, places);
    }
}
