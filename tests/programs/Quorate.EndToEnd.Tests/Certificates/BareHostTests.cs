using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Certificates;

/// <summary>Minimal hosts, such as containers that run under a numeric user ID or have no OpenSSL.</summary>
public sealed class BareHostTests
{
    private const string Nobody = "54321";

    /// <summary>Runs etcd and etcdctl without $HOME, under a user ID that has no entry in /etc/passwd.</summary>
    [Fact]
    [System.Runtime.Versioning.UnsupportedOSPlatform("windows")]
    public async Task TLS_works_without_a_home_directory_or_a_user_account()
    {
        string directory = Directory.CreateTempSubdirectory("quorate-bare-").FullName;
        File.SetUnixFileMode(directory, (UnixFileMode)0b111_111_111);
        Host host = Host.Loopback();
        string client = $"https://{host.Address}:2379", peer = $"https://{host.Address}:2380",
            data = Path.Combine(directory, "data");
        await using RunningProgram member = RunningProgram.Start("setpriv",
            AsNobody(Programs.Etcd, "--name=one", $"--data-dir={data}",
            $"--listen-client-urls={client}", $"--advertise-client-urls={client}", $"--listen-peer-urls={peer}",
            $"--initial-advertise-peer-urls={peer}", $"--initial-cluster=one={peer}", "--auto-tls", "--peer-auto-tls"));
        await Eventually.HoldsAsync(() => Task.FromResult(member.Output.Contains("ready to serve client requests",
            StringComparison.Ordinal)),
            () => member.Output);
        Command put = await Command.RunAsync("setpriv", AsNobody(Programs.Etcdctl, $"--endpoints={client}",
            "--command-timeout=60s",
            $"--cacert={data}/fixtures/client/cert.pem", "put", "k", "v"));
        Assert.Equal((0, "OK\n", ""), (put.ExitCode, put.Output, put.Error));
        await member.KillAsync();
        Directory.Delete(directory, recursive: true);
    }

    [Theory]
    [InlineData("etcd")]
    [InlineData("etcdctl")]
    [InlineData("etcdutl")]
    public async Task Etcd_etcdctl_and_etcdutl_exit_with_a_one_line_error_if_OpenSSL_is_missing(string name)
    {
        string program = name == "etcd" ? Programs.Etcd : name == "etcdctl" ? Programs.Etcdctl : Programs.Etcdutl;
        string[] libraries = [.. ((string[])["/usr/lib", "/lib", "/usr/lib64", "/lib64"]).Where(Directory.Exists)
            .SelectMany(folder => Directory.EnumerateFiles(folder, "libssl.so.*",
            new EnumerationOptions { RecurseSubdirectories = true, MaxRecursionDepth = 1 }))
            .Distinct()];
        Assert.NotEmpty(libraries);

        // A private mount namespace hides the OpenSSL libraries from the child process only.
        string script =
            $"{string.Concat(libraries.Select(library => $"mount --bind /dev/null '{library}' && "))}exec \"$0\" version";
        Command run = await Command.RunAsync("unshare", ["--mount", "sh", "-c", script, program]);
        Assert.Equal((1, ""), (run.ExitCode, run.Output));
        Assert.StartsWith("OpenSSL is missing: install the package with libssl.so.3", run.Error);
        Assert.Single(run.Error.TrimEnd('\n').Split('\n'));
    }

    private static string[] AsNobody(string program, params string[] arguments) =>
        [$"--reuid={Nobody}", $"--regid={Nobody}", "--clear-groups", "env", "-i", "DOTNET_ROOT=/usr/share/dotnet", program,
            .. arguments];
}
