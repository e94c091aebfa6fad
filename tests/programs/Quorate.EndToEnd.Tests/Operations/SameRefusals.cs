using System.Text.Json;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>
/// Invalid settings must fail the start with the same message and exit code as in Go etcd 3.5 (spec 06 §1.2, §7).
/// </summary>
public sealed class SameRefusals
{
    /// <summary>
    /// Command-line arguments that both Quorate and Go etcd reject, with errors that do not depend on the etcd version.
    /// </summary>
    private static readonly string[] s_cases =
    [
        "--nonsense", "--name", "---name x", "--=x", "--heartbeat-interval=abc", "--auth-token-ttl=-1",
            "--auth-token-ttl=99999999999999999999999",
        "--max-concurrent-streams=5000000000", "--pre-vote=maybe", "--grpc-keepalive-min-time=5", "--initial-cluster-state=foo",
        "--listen-client-urls=ftp://127.0.0.1:1", "--listen-client-urls=http://127.0.0.1",
            "--listen-client-urls=http://127.0.0.1:1/path",
        "--cors=https://example.com", "--cors=", "--logger=foo", "--log-level=foo", "--log-outputs=stderr,default",
            "--log-outputs=/nonexist/x.log",
        "--enable-log-rotation", "--listen-peer-urls=http://example.com:2380", "--initial-advertise-peer-urls=http://:21402",
            "--election-timeout=400",
        "--election-timeout=50001", "--listen-client-urls=http://127.0.0.1:1", "--auto-compaction-mode=foo",
            "--tls-min-version=TLS1.1",
        "--max-concurrent-streams=abc", "--log-outputs=", "--peer-cert-file=abc", "--discovery-srv-name=abc", "--name=",
            "--cipher-suites=FOO", "--config-file=/nonexist.yml", "--initial-cluster=x=http://a:1", "--initial-cluster=m=ftp://x",
    ];

    [Theory]
    [GoReleases(From = "3.5")]
    public async Task The_server_rejects_invalid_flags_with_the_same_error_as_Go_etcd(string release)
    {
        string go = GoEtcd.Of(release).Etcd;
        await Parallel.ForEachAsync(s_cases, new ParallelOptions { MaxDegreeOfParallelism = 2 }, async (arguments, _) =>
        {
            Assert.Equal(await StartErrorAsync(go, arguments), await StartErrorAsync(Programs.Etcd, arguments));
        });
    }

    /// <summary>
    /// Starts a server with invalid arguments, and returns its exit code and error message. The message is the last "error" field
    /// in the log, or else the first line of plain text.
    /// </summary>
    private static async Task<(string Arguments, int ExitCode, string Error)> StartErrorAsync(string program, string arguments)
    {
        Host host = Host.Loopback();
        string directory = Directory.CreateTempSubdirectory("quorate-refused-").FullName;
        string[] given = [.. arguments.Split(' ')];
        string[] common =
        [
            .. Unless("--listen-peer-urls", $"--listen-peer-urls={host.PeerUrl}"),
            .. Unless("--initial-advertise-peer-urls", $"--initial-advertise-peer-urls={host.PeerUrl}"),

            // Listen on unused addresses, because some invalid settings are rejected only after the server has bound its ports.
            .. Unless("--listen-client-urls", $"--listen-client-urls={host.ClientUrl}",
            $"--advertise-client-urls={host.ClientUrl}"),
        ];
        string[] Unless(string flag, params string[] flags) => given.Any(each => each.Split('=')[0] == flag) ? [] : flags;
        Command command = await Command.RunAsync(program,
            ["--name=m", $"--data-dir={Path.Combine(directory, "data")}", .. common, .. given]);
        Directory.Delete(directory, recursive: true);
        string[] lines = command.Error.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        string message = lines.FirstOrDefault(line => !line.StartsWith('{')) ?? "";
        foreach (string line in lines.Where(line => line.StartsWith('{')))
        {
            using JsonDocument document = JsonDocument.Parse(line);
            if (document.RootElement.TryGetProperty("error", out JsonElement error))
            {
                message = $"{document.RootElement.GetProperty("level")}: {error}";
            }
        }

        return (arguments, command.ExitCode, message);
    }
}
