using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>What a program inherits from its host: ignored signals, no IPv6, a wall clock that steps.</summary>
public sealed class HostConditionTests : IDisposable
{
    private const int Interrupt = 2;
    private const int Quit = 3;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-host-");
    private readonly Host _host = Host.Loopback();

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    [LinuxOnly]
    public async Task SIGINT_stops_the_background_jobs_of_a_script_that_handle_it_and_no_others()
    {
        await using RunningProgram member = InBackground([Programs.Etcd, .. Flags(_host.ClientUrl)]);
        await member.PrintedAsync("ready to serve");
        string[] ctl = [Programs.Etcdctl, $"--endpoints={_host.ClientUrl}"];
        await using RunningProgram holder = InBackground([.. ctl, "lock", "a"]),
            watcher = InBackground([.. ctl, "watch", "--prefix", "--rev=1", "a"]);
        await holder.PrintedAsync("a/");
        await watcher.PrintedAsync("PUT");

        watcher.Signal(Interrupt);
        holder.Signal(Interrupt);
        Assert.Equal(0, await holder.ExitAsync());
        await watcher.PrintedAsync("DELETE");
        Assert.Equal(RunningProgram.EndedByTerminate, await watcher.StopAsync());
        member.Signal(Interrupt);
        Assert.Equal(128 + Interrupt, await member.ExitAsync());
        await member.PrintedAsync("received signal; shutting down");
    }

    [Fact]
    [LinuxOnly]
    public async Task The_command_of_a_lock_does_not_inherit_an_ignored_SIGQUIT()
    {
        await using var member = RunningProgram.Start(Programs.Etcd, Flags(_host.ClientUrl));
        await member.PrintedAsync("ready to serve");
        string ignored = await Command.OutputAsync("sh", ["-c", "trap '' QUIT; exec \"$@\"", "sh", Programs.Etcdctl,
            $"--endpoints={_host.ClientUrl}", "lock", "a", "grep", "SigIgn", "/proc/self/status"]);
        Assert.Equal(0, Convert.ToInt64(ignored.Split('\t')[1].Trim(), 16) & (1 << (Quit - 1)));
    }

    [Fact]
    [LinuxOnly]
    public async Task A_lock_exits_with_the_code_of_its_command_although_SIGCHLD_is_ignored()
    {
        await using var member = RunningProgram.Start(Programs.Etcd, Flags(_host.ClientUrl));
        await member.PrintedAsync("ready to serve");
        await using var holder = RunningProgram.Start("bash", ["-c", "trap '' CHLD; exec \"$@\"", "bash", Programs.Etcdctl,
            $"--endpoints={_host.ClientUrl}", "lock", "a", "--", "sh", "-c", "exit 7"]);
        Assert.Equal(7, await holder.ExitAsync());
    }

    /// <summary>The variable makes .NET report what it reports on a kernel without IPv6.</summary>
    [Fact]
    [Interop]
    public async Task Without_IPv6_the_IPv6_wildcard_listens_on_IPv4()
    {
        Needs.Require(Environment.UserName == "root", "only root can make a network namespace");
        await using var member = RunningProgram.Start("unshare",
            ["-n", "sh", "-c", "ip link set lo up && exec \"$@\"", "sh", Programs.Etcd, .. Flags("http://[::]:2379")],
            environment: new Dictionary<string, string> { ["DOTNET_SYSTEM_NET_DISABLEIPV6"] = "1" });
        await member.PrintedAsync("ready to serve");
        Assert.Contains($" 00000000:{2379:X4} ", await File.ReadAllTextAsync($"/proc/{member.Id}/net/tcp"));
    }

    [Fact]
    [Interop]
    public async Task A_call_exceeds_its_deadline_although_the_wall_clock_has_stepped_back()
    {
        string? library = Directory.GetDirectories("/usr/lib").Select(each => $"{each}/faketime/libfaketimeMT.so.1")
            .FirstOrDefault(File.Exists);
        Needs.Require(library is not null, "Debian's faketime is not installed");
        string offset = Path.Combine(_directory.FullName, "offset");
        await File.WriteAllTextAsync(offset, "+0");
        var environment = new Dictionary<string, string>
        {
            ["LD_PRELOAD"] = library!,
            ["FAKETIME_TIMESTAMP_FILE"] = offset,
            ["FAKETIME_CACHE_DURATION"] = "1",
            ["FAKETIME_DONT_FAKE_MONOTONIC"] = "1",
            ["FAKETIME_FORCE_MONOTONIC_FIX"] = "0",
        };
        await using var member = RunningProgram.Start(Programs.Etcd, Flags(_host.ClientUrl), environment: environment);
        await member.PrintedAsync("ready to serve");
        using var http = new HttpClient { BaseAddress = new Uri(_host.ClientUrl) };
        http.DefaultRequestHeaders.Add("Grpc-Timeout", "4S");
        using var request = new HttpRequestMessage(HttpMethod.Post, "/v3/watch");
        request.Content = new StringContent("""{"create_request":{"key":"YQ=="}}""");
        using HttpResponseMessage response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);

        await File.WriteAllTextAsync(offset, "-10m");

        Assert.Contains("context deadline exceeded", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    /// <summary>A script starts a command that ends in an ampersand with these signals ignored.</summary>
    private static RunningProgram InBackground(string[] command) =>
        RunningProgram.Start("/bin/sh", ["-c", "trap '' INT QUIT; exec \"$@\"", "sh", .. command]);

    private string[] Flags(string listenUrl) =>
    [
        $"--data-dir={_directory.FullName}/data", $"--listen-peer-urls={_host.PeerUrl}", $"--listen-client-urls={listenUrl}",
        $"--advertise-client-urls={_host.ClientUrl}",
    ];
}
