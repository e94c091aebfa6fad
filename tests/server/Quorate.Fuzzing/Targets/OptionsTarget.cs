using System.Text;
using Quorate.Diagnostics.Settings;
using Quorate.Fuzzing.Engine;
using Quorate.Server.Hosting;
using Quorate.Server.Hosting.Configuration;
using Quorate.Server.Hosting.Flags;
using Quorate.Server.Hosting.Settings;

namespace Quorate.Fuzzing.Targets;

/// <summary>
/// Fuzzes the parsing of options. The first byte selects the format of the input: a configuration file, or arguments and
/// environment variables, one per line.
/// </summary>
internal sealed class OptionsTarget : Target, IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    public override string Name => "options";

    public override IReadOnlyList<byte[]> Words { get; } =
    [
        .. ServerFlags.All.Select(flag => $"--{flag.Name}=")
            .Concat(["true", "0", "-1", "1h", "http://a:1,", "m=http://a:1", "\n", "ETCD_NAME=", "- ", "&a ", "*a", "{", "[",
            "? ", "!!binary ", "|\n "])
            .Select(Encoding.UTF8.GetBytes),
    ];

    public override IEnumerable<byte[]> Samples() =>
    [
        Of(0, "--name\nm1\n--data-dir=/d\n--listen-peer-urls\nhttp://1.2.3.4:2380\n"
            + "--initial-cluster\nm1=http://1.2.3.4:2380\n--heartbeat-interval=100\nETCD_LOG_LEVEL=debug"),
        Of(0, "--feature-gates=CompactHashCheck=true\n--auto-compaction-retention=1h\n--quota-backend-bytes=100"),
        Of(1, "name: m1\ndata-dir: /d\nlisten-peer-urls: http://1.2.3.4:2380\n"
            + "client-transport-security:\n  cert-file: a\n  client-cert-auth: true\n"),
        Of(1, "{\"name\": \"m1\", \"snapshot-count\": 10, \"log-outputs\": [\"stderr\"]}"),
    ];

    public override string Run(byte[] input)
    {
        if (input.Length == 0)
        {
            return "";
        }

        try
        {
            EtcdOptions options;
            if (input[0] % 2 == 1)
            {
                File.WriteAllBytes(_file, input[1..]);
                options = EtcdOptions.FromCommandLine(["--config-file", _file], new Dictionary<string, string>());
            }
            else
            {
                string[] lines = Encoding.UTF8.GetString(input, 1, input.Length - 1).Split('\n');
                options = EtcdOptions.FromCommandLine([.. lines.Where(line => !line.StartsWith("ETCD_", StringComparison.Ordinal)
                    && !line.Contains("config-file"))],
                    lines.Where(line => line.StartsWith("ETCD_", StringComparison.Ordinal)).Select(line => line.Split('=', 2))
                        .Where(pair => pair.Length == 2)
                        .DistinctBy(pair => pair[0]).ToDictionary(pair => pair[0], pair => pair[1]));
            }

            options.Validate();
            return "valid";
        }
        catch (Exception error) when (error is FlagException or OptionsException or FileUrlException or HelpException
            or ShadowedVariableException)
        {
            return error.Message;
        }
    }

    public void Dispose() => File.Delete(_file);

    private static byte[] Of(byte type, string text) => [type, .. Encoding.UTF8.GetBytes(text)];
}
