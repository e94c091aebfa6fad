using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.CommandLines;

/// <summary>
/// Tests etcdctl as a Unix process: pipes, signals, child commands and binary arguments (spec 07 §4, §7.6, §9).
/// </summary>
public sealed class EtcdctlProcessTests(OneMember member) : IClassFixture<OneMember>
{
    private const int Interrupt = 2;
    private const int ByInterrupt = 130;
    private const int ByBrokenPipe = 141;

    [Fact]
    public async Task Etcdctl_exits_with_SIGPIPE_when_its_output_pipe_is_closed()
    {
        Command command = await member.TypeAsync("head -c 300000 /dev/zero | etcdctl put large/1 > /dev/null\n"
            + "etcdctl get large/ --prefix | head -c 1 > /dev/null; exit ${PIPESTATUS[0]}");
        Assert.Equal(ByBrokenPipe, command.ExitCode);
    }

    [Theory]
    [InlineData("etcd", "--version")]
    [InlineData("etcdctl", "--help")]
    [InlineData("etcdutl", "--help")]
    public async Task Etcd_etcdctl_and_etcdutl_exit_with_code_1_if_stdout_goes_to_a_full_disk(string name, string flag)
    {
        string line = $"\"{Programs.Ours(name)}\" {flag} > /dev/full";
        Command command = await member.TypeAsync(line);
        Assert.Equal(1, command.ExitCode);
        Assert.Matches("^Error: .*No space left on device\n$", command.Error);
        Assert.Equal(1, (await member.TypeAsync($"{line} 2>&1")).ExitCode);
    }

    /// <summary>With stdin, stdout or stderr closed, etcdctl behaves like Go's etcdctl.</summary>
    [Theory]
    [Interop]
    [InlineData("put closed <&-", 128, "Error: put command needs 1 argument and input from stdin or 2 arguments")]
    [InlineData("put empty < /dev/null", 128, "Error: put command needs 1 argument and input from stdin or 2 arguments")]
    [InlineData("txn <&-", 3, "Error: EOF")]
    [InlineData("txn -i <&-", 3, "Error: EOF")]
    [InlineData("watch -i <&-", 3, "Error: error reading watch request line: EOF")]
    [InlineData("user passwd nobody <&-", 128, "Error: empty password")]
    [InlineData("put closed 1 >&-", 0, "")]
    [InlineData("put closed 1 <&- >&- 2>&-", 0, "")]
    public async Task Etcdctl_treats_a_closed_standard_stream_like_dev_null(string line, int code, string error)
    {
        foreach (string program in (string[])[Programs.Etcdctl, GoEtcd.Newest.Etcdctl])
        {
            Command command = await member.TypeAsync($"timeout 30 \"{program}\" {line}");
            Assert.Equal(code, command.ExitCode);
            Assert.Equal(error, command.Error.Split('\n').LastOrDefault(text => text.Length > 0 && text[0] != '{') ?? "");
        }
    }

    [Fact]
    public async Task Etcdctl_accepts_keys_and_values_that_are_not_valid_UTF8()
    {
        Command command = await member.TypeAsync(
            "key=$(printf 'bytes\\377\\001')\netcdctl put \"$key\" \"$(printf '\\200')\"; etcdctl get --hex \"$key\"");
        Assert.Equal("OK\n\\x62\\x79\\x74\\x65\\x73\\xff\\x01\n\\x80\n", command.Output);
    }

    [Theory]
    [InlineData("printf '\\nptu city Z\\374rich\\n\\n\\n' | etcdctl txn", 3)]
    [InlineData("\"$utl\" snapshot status $'Z\\374rich'", 1)]
    public async Task An_error_can_quote_input_that_is_not_valid_UTF8(string line, int code)
    {
        Command command = await member.TypeAsync($"utl='{Programs.Etcdutl}'; {line}");
        Assert.Matches("Error: .*Z\ufffdrich", command.Error);
        Assert.Equal(code, command.ExitCode);
    }

    /// <summary>The writer keeps the pipe open until the advice has appeared in a file.</summary>
    [Fact]
    public async Task Txn_names_the_interactive_flag_while_its_input_stays_open_and_runs_at_its_end()
    {
        Command command = await member.TypeAsync("""
            log=$(mktemp)
            { printf '\nput piped 1\n\n\n'; for _ in $(seq 600); do [ -s $log ] || sleep 0.1; done; } |
              etcdctl txn --command-timeout=1m 2> $log
            cat $log; rm $log
            """);
        Assert.Matches("^SUCCESS\n\nOK\nWaiting for the end of the input: .*--interactive", command.Output);
    }

    [Fact]
    public async Task Etcdctl_watch_runs_the_given_child_command_for_each_event()
    {
        await member.Ctl.RunAsync("put", "watched", "v\"1 x");
        await member.Ctl.RunAsync("del", "watched");
        await using RunningProgram watch = member.Start("watch", "watched", "--rev=1", "--", "sh", "-c",
            "echo \"$ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_VALUE\"");
        await Eventually.HoldsAsync(() => Task.FromResult(watch.Output.Contains("\"DELETE\" \"watched\" \"\"\n",
            StringComparison.Ordinal)),
            () => watch.Output);
        Assert.Contains("PUT\nwatched\nv\"1 x\n", watch.Output, StringComparison.Ordinal);
        Assert.Contains("\"PUT\" \"watched\" \"v\\\"1 x\"\n", watch.Output, StringComparison.Ordinal);
        watch.Signal(Interrupt);
        Assert.Equal(ByInterrupt, await watch.ExitAsync());
    }

    /// <summary>
    /// Also checks that a second "etcdctl lock" then gets the lock, runs its child command, and exits with the child's exit code.
    /// </summary>
    [Fact]
    public async Task Etcdctl_lock_releases_the_lock_when_it_receives_SIGTERM()
    {
        await using RunningProgram first = member.Start("lock", "door");
        await Eventually.HoldsAsync(() => Task.FromResult(OneMember.PrintedBy(first).StartsWith("door/",
            StringComparison.Ordinal)), () => first.Output);
        await using RunningProgram second = member.Start("lock", "door", "--", "sh", "-c", "echo in; exit 7");
        await member.Ctl.UntilAsync(output => output.Split("door/").Length == 3, "get", "door/", "--prefix", "--keys-only");
        Assert.DoesNotContain("in", second.Output, StringComparison.Ordinal);
        Assert.Equal(0, await first.StopAsync());
        Assert.Equal(7, await second.ExitAsync());
        Assert.Contains("in\n", second.Output, StringComparison.Ordinal);
        Assert.Contains("Error: exit status 7\n", second.Output, StringComparison.Ordinal);
        await member.Ctl.UntilAsync(output => output.Length == 0, "get", "door/", "--prefix", "--keys-only");
    }

    [Fact]
    public async Task Etcdctl_ignores_SIGUSR_signals_but_its_child_commands_do_not()
    {
        Command command = await member.TypeAsync("etcdctl lock signals -- sh -c 'kill -USR1 $PPID; kill -USR2 $$'");
        Assert.Contains("Error: signal: user defined signal 2", command.Error, StringComparison.Ordinal);
    }

    /// <summary>The first test case has a working endpoint, and checks only that etcdctl accepts huge timeouts.</summary>
    [Theory]
    [InlineData("etcdctl --dial-timeout=9999h --command-timeout=9999h --keepalive-time=9999h --keepalive-timeout=9999h", "OK")]
    [InlineData("ETCDCTL_ENDPOINTS=unix:// etcdctl", "the path of the socket is empty")]
    [InlineData("ETCDCTL_ENDPOINTS=unix://$(printf %0200d 0) etcdctl", "the path of the socket is too long")]
    [InlineData("ETCDCTL_ENDPOINTS=unix://missing.sock etcdctl --command-timeout=100ms", "no such file or directory")]
    [InlineData("ETCDCTL_ENDPOINTS=${ETCDCTL_ENDPOINTS/:2379/:2380} etcdctl --command-timeout=1s", "not the peer port")]
    public async Task Etcdctl_explains_why_an_endpoint_is_unusable(string line, string expected)
    {
        Command command = await member.TypeAsync($"{line} put unusual 1");
        Assert.True((command.Output + command.Error).Contains(expected, StringComparison.Ordinal), command.ToString());
    }

    /// <summary>
    /// No server listens on the endpoint, so every command waits for a connection. Also checks that etcdctl prints the endpoint
    /// while it waits.
    /// </summary>
    [Theory]
    [InlineData("lock door", 1)]
    [InlineData("elect chair me", 1)]
    [InlineData("elect -l chair", 0)]
    [InlineData("watch a", ByInterrupt)]
    public async Task Etcdctl_exits_on_the_first_SIGINT_while_it_waits_for_a_connection(string line, int code)
    {
        string endpoint = $"{Host.Loopback().Address}:2379";
        await using RunningProgram waiting = RunningProgram.Start(Programs.Etcdctl,
            [$"--endpoints={endpoint}", "--dial-timeout=1s", .. line.Split(' ')]);
        await Eventually.HoldsAsync(() =>
            Task.FromResult(waiting.Output == $"Waiting for a member: {endpoint}: connection refused\n"), () => waiting.Output);
        waiting.Signal(Interrupt);
        Assert.Equal(code, await waiting.ExitAsync(20));
    }

    [Fact]
    public async Task Make_mirror_with_the_rev_flag_does_not_strip_the_prefix_from_mirrored_keys()
    {
        await member.Ctl.RunAsync("put", "kept/a", "not to be touched");
        string revision = (await member.Ctl.RunAsync("put", "mirrored/kept/a", "1", "-w", "fields")).Split("\"Revision\" : ")[1]
            .Split('\n')[0];
        await using TestCluster other = await TestCluster.StartAsync([Programs.Etcd]);
        Ctl destination = Ctl.To(other.Members[0]);
        await destination.RunAsync("put", "kept/a", "not to be touched");
        await using RunningProgram mirror = member.Start("make-mirror", "--prefix=mirrored/", $"--rev={revision}",
            destination.Endpoints);
        await destination.UntilAsync(output => output == "mirrored/kept/a\n1\n", "get", "mirrored/", "--prefix");
        await member.Ctl.RunAsync("del", "mirrored/kept/a");
        await destination.UntilAsync(output => output.Length == 0, "get", "mirrored/", "--prefix");
        Assert.Equal("kept/a\nnot to be touched\n", await destination.RunAsync("get", "", "--prefix"));
    }

    /// <summary>Also checks that both etcdctl processes, the candidate and the listener, exit with code 0 on SIGTERM.</summary>
    [Fact]
    public async Task Etcdctl_elect_prints_the_leader_in_listen_mode()
    {
        await using RunningProgram candidate = member.Start("elect", "chair", "one");
        await Eventually.HoldsAsync(() => Task.FromResult(candidate.Output.EndsWith("one\n", StringComparison.Ordinal)),
            () => candidate.Output);
        await using RunningProgram listener = member.Start("elect", "-l", "chair");
        await Eventually.HoldsAsync(() => Task.FromResult(OneMember.PrintedBy(listener) == OneMember.PrintedBy(candidate)),
            () => listener.Output);
        Assert.Equal(0, await candidate.StopAsync());
        Assert.Equal(0, await listener.StopAsync());
    }

    [Fact]
    public async Task Etcdctl_elect_keeps_listening_after_a_restart_of_its_member()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd]);
        Ctl ctl = Ctl.To(cluster.Members[0]);
        await ctl.RunAsync("put", "chair/1", "before");
        await using var listener = RunningProgram.Start(Programs.Etcdctl,
            ["--endpoints", ctl.Endpoints, "--dial-timeout=1m", "elect", "-l", "chair"]);
        await listener.PrintedAsync("before");

        await cluster.Members[0].Program!.StopAsync();
        cluster.Members[0].Restart();
        await ctl.UntilAsync(_ => true, "get", "chair/1");
        await ctl.RunAsync("put", "chair/1", "after");

        await listener.PrintedAsync("after");
        Assert.Equal("chair/1\nbefore\nchair/1\nafter\n", OneMember.PrintedBy(listener));
    }

    [Fact]
    public async Task Make_mirror_can_leave_leased_keys_to_their_owners_on_both_sides()
    {
        string lease = $"--lease={(await member.Ctl.RunAsync("lease", "grant", "3600")).Split(' ')[1]}";
        await RunAllAsync("put old/taken 1", $"put old/web 1 {lease}", "put new/gone 1", $"put new/web own {lease}");
        await using RunningProgram mirror = member.Start("make-mirror", "--prefix=old/", "--dest-prefix=new/", "--delete",
            "--leased-keys=skip", member.Ctl.Endpoints);
        await member.Ctl.UntilAsync(output => output == "new/taken\n1\nnew/web\nown\n", "get", "new/", "--prefix");
        await RunAllAsync($"put old/taken 2 {lease}", $"put old/lock 1 {lease}", $"put old/web 2 {lease}", "del old/web",
            "put old/last 1");
        await member.Ctl.UntilAsync(output => output == "new/last\n1\nnew/web\nown\n", "get", "new/", "--prefix");

        async Task RunAllAsync(params string[] lines)
        {
            foreach (string line in lines)
            {
                await member.Ctl.RunAsync(line.Split(' '));
            }
        }
    }

    [Fact]
    public async Task Make_mirror_replicates_both_the_existing_keys_and_later_changes_under_a_prefix()
    {
        await member.Ctl.RunAsync("put", "from/1", "a");
        await using RunningProgram mirror = member.Start("make-mirror", "--prefix=from/", "--dest-prefix=to/",
            member.Ctl.Endpoints);
        await member.Ctl.UntilAsync(output => output == "to/1\na\n", "get", "to/", "--prefix");
        await member.Ctl.RunAsync("put", "from/2", "b");
        await member.Ctl.RunAsync("del", "from/1");
        await member.Ctl.UntilAsync(output => output == "to/2\nb\n", "get", "to/", "--prefix");
    }
}
