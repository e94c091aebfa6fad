using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>
/// Tests how etcd, etcdctl and the gRPC proxy handle the flags and signals that operators commonly use, and the mistakes that
/// operators commonly make.
/// </summary>
public sealed class OperatorHabitTests
{
    private const int User1 = 10;
    private const int User2 = 12;
    private const int Alarm = 14;
    private const int CpuLimit = 24;
    private const int FileLimit = 25;
    private const int Io = 29;
    private const int Power = 30;

    /// <summary>
    /// Also checks that the member ignores signals such as SIGUSR1 and never prints the --discovery-password value.
    /// </summary>
    [Fact]
    public async Task A_member_starts_with_the_flags_that_kubeadm_passes_to_etcd_3_5()
    {
        Host host = Host.Loopback();
        DirectoryInfo folder = Directory.CreateTempSubdirectory("quorate-e2e-");
        try
        {
            string data = Path.Combine(folder.FullName, "data"), log = Path.Combine(folder.FullName, "wal");
            Directory.CreateDirectory(Path.Combine(log, "lost+found"));
            string client = host.ClientUrl.Replace("http:", "https:", StringComparison.Ordinal),
                peer = host.PeerUrl.Replace("http:", "https:", StringComparison.Ordinal);
            await using RunningProgram member = RunningProgram.Start(Programs.Etcd,
            [
                $"--advertise-client-urls={client}", $"--data-dir={data}", "--experimental-initial-corrupt-check=true",
                "--experimental-watch-progress-notify-interval=5s", $"--initial-advertise-peer-urls={peer}",
                    $"--initial-cluster=m={peer}",
                $"--listen-client-urls={client}",
                    $"--listen-metrics-urls={host.ClientUrl.Replace(":2379", ":2381", StringComparison.Ordinal)}",
                $"--listen-peer-urls={peer}", "--name=m", "--snapshot-count=10000", "--auto-tls", "--peer-auto-tls",
                    $"--wal-dir={log}",
                "--discovery-password=geheim",
            ]);
            await member.PrintedAsync("ready to serve client requests");
            Assert.Contains("use --feature-gates=InitialCorruptCheck=true instead", member.Output, StringComparison.Ordinal);
            Assert.Contains("use --watch-progress-notify-interval instead", member.Output, StringComparison.Ordinal);
            Assert.DoesNotContain("check file permission", member.Output, StringComparison.Ordinal);
            foreach (int signal in (int[])[User1, User2, Alarm, CpuLimit, FileLimit, Io, Power])
            {
                member.Signal(signal);
            }

            var ctl = new Ctl(Programs.Etcdctl, client)
            {
                Options =
                ["--insecure-skip-tls-verify", "--insecure-transport=false"]
            };
            Assert.Equal("OK\n", await ctl.RunAsync("put", "a", "b"));
            using var http = new HttpClient(new HttpClientHandler
            {
                ServerCertificateCustomValidationCallback = (_, _, _, _) =>
                true
            });
            Assert.DoesNotContain("geheim", await http.GetStringAsync(new Uri($"{client}/debug/vars")), StringComparison.Ordinal);
            await AssertCauseAsync(client, "the server's certificate is signed by an unknown authority (O=etcd)");
            await AssertCauseAsync(host.ClientUrl, "the endpoint must begin with https://");
            Assert.Equal(RunningProgram.EndedByTerminate, await member.StopAsync());
            Assert.DoesNotContain("geheim", member.Output, StringComparison.Ordinal);
            if (!OperatingSystem.IsWindows())
            {
                Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute,
                    File.GetUnixFileMode(data));
            }
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    /// <summary>A machine that was rolled back, for example to a VM snapshot, has lost entries that it acknowledged.</summary>
    [Fact]
    public async Task A_member_exits_with_recovery_advice_if_its_data_directory_was_replaced_by_an_older_copy()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd]);
        ClusterMember set = cluster.Members[2];
        Ctl ctl = Ctl.To(cluster.Members[0], cluster.Members[1]) with { Options = ["--command-timeout=60s"] };
        await set.Program!.StopAsync();
        string copy = set.DataDirectory + ".copy";
        Assert.Equal(0, (await Command.RunAsync("cp", ["-r", set.DataDirectory, copy])).ExitCode);
        set.Restart();
        await Ctl.To(set).UntilAsync(_ => true, "put", "a", "1", "--command-timeout=60s");
        for (int index = 0; index < 5; index++)
        {
            await ctl.RunAsync("put", "a", $"{index}");
        }

        await Ctl.To(set).RunAsync("get", "a", "--command-timeout=60s");
        await set.KillAsync();
        Directory.Delete(set.DataDirectory, recursive: true);
        Directory.Move(copy, set.DataDirectory);
        set.Restart();
        Assert.Equal(1, await set.Program!.ExitAsync());
        Assert.Contains("\"remedy\":\"the data directory is older than what this member has acknowledged", set.Program.Output,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task Etcdctl_explains_the_failure_when_it_uses_TLS_against_a_plaintext_member()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        await AssertCauseAsync(cluster.Members[0].Host.ClientUrl.Replace("http:", "https:", StringComparison.Ordinal),
            "the endpoint must begin with http://");
    }

    /// <summary>Such a member closes a connection without a request, as a port with TLS does.</summary>
    [Fact]
    public async Task Etcdctl_explains_that_a_plaintext_member_still_waits_to_join()
    {
        await using var waiting = new ClusterMember("m1", Host.Loopback(), Programs.Etcd);
        waiting.Join([waiting]);
        using var http = new HttpClient();
        await Eventually.HoldsAsync(async () =>
            await Record.ExceptionAsync(() => http.GetStringAsync($"{waiting.Host.ClientUrl}/livez")) is null);

        await AssertCauseAsync(waiting.Host.ClientUrl, "m1 still waits with --join");
        await AssertCauseAsync(waiting.Host.ClientUrl.Replace("http:", "https:", StringComparison.Ordinal),
            "the endpoint must begin with http://");
    }

    [Theory]
    [InlineData("gateway", "--endpoints", "127.0.0.1:1", "start", "--help")]
    [InlineData("grpc-proxy", "--endpoints=127.0.0.1:1", "start", "--help")]
    public async Task The_gateway_and_the_gRPC_proxy_accept_flags_before_their_start_subcommand(params string[] words) =>
        Assert.Contains($"etcd {words[0]} start [flags]", await Command.OutputAsync(Programs.Etcd, words),
            StringComparison.Ordinal);

    [Fact]
    public async Task The_gRPC_proxy_logs_the_member_endpoints_that_it_discovers_by_auto_sync()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd]);
        string place = $"{Host.Loopback().Address}:23790";
        await using RunningProgram proxy = RunningProgram.Start(Programs.Etcd,
        [
            "grpc-proxy", $"--endpoints={cluster.Members[0].Host.ClientUrl}", "start", $"--listen-addr={place}",
                $"--advertise-client-url={place}",
            "--endpoints-auto-sync-interval=1s",
        ]);
        var ctl = new Ctl(Programs.Etcdctl, place);
        await Eventually.HoldsAsync(async () => (await ctl.TryAsync("get", "a")).ExitCode == 0
            && proxy.Output.Contains(cluster.Members[1].Host.ClientUrl, StringComparison.Ordinal), () => proxy.Output);
    }

    private static async Task AssertCauseAsync(string endpoint, string cause)
    {
        Command refused = await Command.RunAsync(Programs.Etcdctl,
            [$"--endpoints={endpoint}", "get", "a", "--command-timeout=1s"]);
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains(cause, refused.Error, StringComparison.Ordinal);
    }
}
