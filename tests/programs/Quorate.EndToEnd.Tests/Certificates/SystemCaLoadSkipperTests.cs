using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>The programs read the operating system's list of certificate authorities only if they may need them.</summary>
public sealed class SystemCaLoadSkipperTests : IAsyncLifetime
{
    private const string Variable = "SSL_CERT_FILE";

    /// <summary>More bytes than a program reads otherwise.</summary>
    private const int LargeSize = 16 << 20;

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-authorities-").FullName;
    private readonly Host _host = Host.Loopback();
    private RunningProgram _member = null!;

    private string Url => $"https://{_host.Address}:2379";

    private string Certificate => $"{_directory}/data/fixtures/client/cert.pem";

    private string LargeFile => $"{_directory}/large.pem";

    private string[] Flags => [$"--endpoints={Url}", "--command-timeout=60s", "--dial-timeout=60s", $"--cacert={Certificate}"];

    public async ValueTask InitializeAsync()
    {
        string peer = $"http://{_host.Address}:2380";
        await File.WriteAllLinesAsync(LargeFile, Enumerable.Repeat(new string('#', 127), LargeSize / 128));
        _member = RunningProgram.Start(Programs.Etcd,
        [
            $"--data-dir={_directory}/data", $"--listen-client-urls={Url}", $"--advertise-client-urls={Url}", "--auto-tls",
            $"--listen-peer-urls={peer}", $"--initial-advertise-peer-urls={peer}", $"--initial-cluster=default={peer}",
            "--peer-auto-tls", "--console=false",
        ], environment: new Dictionary<string, string> { [Variable] = LargeFile });
        await _member.PrintedAsync("ready to serve client requests");
    }

    public async ValueTask DisposeAsync()
    {
        await _member.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    /// <summary>
    /// Also checks that a command run by "etcdctl lock" inherits the variable SSL_CERT_FILE, which names the system CA file.
    /// </summary>
    [Fact]
    [LinuxOnly]
    public async Task Etcdctl_does_not_read_the_system_CA_file_if_cacert_is_given()
    {
        string printed = await Command.OutputAsync(Programs.Etcdctl,
            [.. Flags, "lock", "name", "--", "sh", "-c", $"cat /proc/$PPID/io; printenv {Variable}"],
            environment: new Dictionary<string, string> { [Variable] = LargeFile });

        Assert.InRange(BytesRead(printed), 1, LargeSize);
        Assert.EndsWith(LargeFile, printed.Trim());
    }

    [Fact]
    [LinuxOnly]
    public void A_member_that_verifies_nothing_against_the_system_CAs_does_not_read_them() =>
        Assert.InRange(BytesRead(File.ReadAllText($"/proc/{_member.Id}/io")), 1, LargeSize);

    [Fact]
    public async Task Make_mirror_verifies_the_destination_with_the_system_CAs_even_if_cacert_is_given_for_the_source()
    {
        await Command.OutputAsync(Programs.Etcdctl, [.. Flags, "put", "from/key", "value"]);

        await using RunningProgram mirror = RunningProgram.Start(Programs.Etcdctl,
            [.. Flags, "make-mirror", "--prefix=from/", "--dest-prefix=to/", Url],
            environment: new Dictionary<string, string> { [Variable] = Certificate });

        await Eventually.HoldsAsync(
            async () => (await Command.OutputAsync(Programs.Etcdctl, [.. Flags, "get", "to/key"])).Contains("value"),
            () => mirror.Output);
    }

    /// <summary>Parses the first line of /proc/PID/io.</summary>
    private static long BytesRead(string io) => long.Parse(io.Split(' ', '\n')[1]);
}
