using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>etcdctl reads the operating system's list of certificate authorities only if it may need them.</summary>
public sealed class SystemCaLoadSkipperTests : IAsyncLifetime
{
    private const string Variable = "SSL_CERT_FILE";

    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-authorities-").FullName;
    private readonly Host _host = Host.Loopback();
    private RunningProgram _member = null!;

    private string Url => $"https://{_host.Address}:2379";

    private string Certificate => $"{_directory}/data/fixtures/client/cert.pem";

    private string[] Flags => [$"--endpoints={Url}", "--command-timeout=60s", "--dial-timeout=60s", $"--cacert={Certificate}"];

    public async ValueTask InitializeAsync()
    {
        string peer = $"http://{_host.Address}:2380";
        _member = RunningProgram.Start(Programs.Etcd,
        [
            $"--data-dir={_directory}/data", $"--listen-client-urls={Url}", $"--advertise-client-urls={Url}", "--auto-tls",
            $"--listen-peer-urls={peer}", $"--initial-advertise-peer-urls={peer}", $"--initial-cluster=default={peer}",
        ]);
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
    public async Task Etcdctl_does_not_open_the_system_CA_file_if_cacert_is_given()
    {
        // The system CA file is a named pipe without a writer, so a program that opens it hangs.
        string pipe = $"{_directory}/pipe";
        await Command.OutputAsync("mkfifo", [pipe]);

        string printed = await Command.OutputAsync(Programs.Etcdctl, [.. Flags, "lock", "name", "--", "printenv", Variable],
            environment: new Dictionary<string, string> { [Variable] = pipe });

        Assert.Equal(pipe, printed.Trim());
    }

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
}
