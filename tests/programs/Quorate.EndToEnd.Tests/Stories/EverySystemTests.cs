using System.Text.RegularExpressions;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Stories;

/// <summary>
/// Runs etcd, etcdctl and etcdutl with Quorate's portable (not Linux-specific) file system code. These end-to-end tests also run
/// on Windows and macOS. On Linux they exercise the code path that macOS uses.
/// </summary>
public sealed partial class EverySystemTests : IDisposable
{
    private static readonly Dictionary<string, string> s_portable = new() { ["QUORATE_PORTABLE_FILES"] = "1" };

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate every system ").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task A_member_keeps_its_data_through_a_process_kill_a_defragmentation_and_a_snapshot_restore()
    {
        string data = Path.Combine(_directory, "data"), restored = Path.Combine(_directory, "restored");
        string snapshot = Path.Combine(_directory, "snapshot.db");
        await using (RunningProgram first = Start(data, s_portable))
        {
            await using EtcdClient client = await ConnectAsync(first);
            for (int key = 0; key < 20; key++)
            {
                // Write so much that the database file outgrows its initial memory mapping.
                await client.PutAsync($"large{key}", new string('x', 1 << 20));
            }

            await client.PutAsync("greeting", "hello");
            await first.KillAsync();
        }

        await using (RunningProgram second = Start(data, s_portable))
        {
            string endpoint = await EndpointAsync(second);
            string[] flags = [$"--endpoints={endpoint}", "--dial-timeout=60s", "--command-timeout=60s"];
            Assert.Equal("20\n", await RunAsync("etcdctl", [.. flags, "del", "--prefix", "large"]));
            await RunAsync("etcdctl", [.. flags, "compact", "--physical", "23"]);
            await RunAsync("etcdctl", [.. flags, "defrag"]);
            await RunAsync("etcdctl", [.. flags, "snapshot", "save", snapshot]);
            Assert.InRange(new FileInfo(snapshot).Length, 1, 10 << 20);
        }

        await RunAsync("etcdutl", ["snapshot", "restore", snapshot, "--data-dir", restored]);

        // On Linux, this member uses Quorate's Linux-specific file system code. It must be able to read the files that the
        // platform-independent code wrote above.
        await using RunningProgram third = Start(restored, []);
        await using EtcdClient reader = await ConnectAsync(third);
        Assert.Equal("hello", (await reader.GetAsync("greeting"))?.ValueText);
    }

    private static Task<string> RunAsync(string program, string[] arguments) =>
        Command.OutputAsync(Programs.Built("src/programs", program), arguments, environment: s_portable);

    private static RunningProgram Start(string data, Dictionary<string, string> environment) =>
        RunningProgram.Start(Programs.Built("src/programs", "etcd"),
        [
            "--data-dir", data, "--listen-peer-urls=http://127.0.0.1:0", "--listen-client-urls=http://127.0.0.1:0",
            "--advertise-client-urls=http://127.0.0.1:0", "--initial-advertise-peer-urls=http://127.0.0.1:0",
            "--initial-cluster=default=http://127.0.0.1:0", "--heartbeat-interval=20", "--election-timeout=1000",
        ], environment: environment);

    private static async Task<EtcdClient> ConnectAsync(RunningProgram member) => new(new EtcdClientOptions
    {
        Endpoints = [await EndpointAsync(member)],
        ConnectTimeout = TimeSpan.FromSeconds(60),
        CallTimeout = TimeSpan.FromSeconds(60),
    });

    private static async Task<string> EndpointAsync(RunningProgram member)
    {
        await Eventually.HoldsAsync(() => Task.FromResult(Serving().IsMatch(member.Output) || member.HasExited),
            () => member.Output);
        Assert.False(member.HasExited, member.Output);
        return $"http://{Serving().Match(member.Output).Groups[1].Value}";
    }

    [GeneratedRegex("serving client traffic insecurely.*\"address\":\"([^\"]+)\"")]
    private static partial Regex Serving();
}
