using System.Text.Json;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>What is refused at the start is refused as Go etcd 3.5 does it: the same words, the same exit code (spec 06 §1.2,
/// §7).</summary>
public sealed class SameRefusals
{
    /// <summary>Arguments that both refuse, with nothing of theirs that differs between the versions.</summary>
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

    [Fact]
    public async Task Wrong_settings_are_refused_in_the_same_words()
    {
        string go = Programs.Go("3.5", "etcd");
        await Parallel.ForEachAsync(s_cases, new ParallelOptions { MaxDegreeOfParallelism = 2 }, async (arguments, _) =>
        {
            Assert.Equal(await ToldAsync(go, arguments), await ToldAsync(Programs.Etcd, arguments));
        });
    }

    /// <summary>The exit code, and the first line that is none of the log, or the reason in the last of the log.</summary>
    private static async Task<(string Arguments, int ExitCode, string Told)> ToldAsync(string program, string arguments)
    {
        Host host = Host.Loopback();
        string directory = Directory.CreateTempSubdirectory("quorate-refused-").FullName;
        string[] given = [.. arguments.Split(' ')];
        string[] common =
        [
            .. Unless("--listen-peer-urls", $"--listen-peer-urls={host.PeerUrl}"),
            .. Unless("--initial-advertise-peer-urls", $"--initial-advertise-peer-urls={host.PeerUrl}"),

            // Some are refused only after the sockets are open.
            .. Unless("--listen-client-urls", $"--listen-client-urls={host.ClientUrl}",
            $"--advertise-client-urls={host.ClientUrl}"),
        ];
        string[] Unless(string flag, params string[] flags) => given.Any(each => each.Split('=')[0] == flag) ? [] : flags;
        Command command = await Command.RunAsync(program,
            ["--name=m", $"--data-dir={Path.Combine(directory, "data")}", .. common, .. given]);
        Directory.Delete(directory, recursive: true);
        string[] lines = command.Error.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        string told = lines.FirstOrDefault(line => !line.StartsWith('{')) ?? "";
        foreach (string line in lines.Where(line => line.StartsWith('{')))
        {
            using JsonDocument document = JsonDocument.Parse(line);
            if (document.RootElement.TryGetProperty("error", out JsonElement error))
            {
                told = $"{document.RootElement.GetProperty("level")}: {error}";
            }
        }

        return (arguments, command.ExitCode, told);
    }
}
