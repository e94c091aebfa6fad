using Quorate.EndToEnd.Tests.Certificates;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>Runs a secure cluster and etcdctl with the versions of OpenSSL that .ci/setup/openssl fetches.</summary>
[Interop]
public sealed class OpenSslTests : IAsyncDisposable
{
    private readonly SecretCluster _cluster = new("https");

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData("3.0.0")]
    [InlineData("4.0.1")]
    public async Task A_cluster_is_initialized_joined_and_rotated_and_explains_its_refusals(string version)
    {
        string[] libraries = Use(version);
        await _cluster.CreateSecretAsync();
        _cluster.Start();
        foreach (ClusterMember member in _cluster.Members)
        {
            await member.Program!.PrintedAsync("it has no cluster yet");
            Assert.Equal(libraries, LibrariesOf(member.Program));
            Assert.DoesNotContain("application protocol", member.Program.Output);
        }

        await AssertRefusedAsync("still waits with --join", $"--cluster-secret={_cluster.Secret}");
        await _cluster.InitStartedAsync();
        await _cluster.ChangeAsync("put key acknowledged");

        ClusterMember wiped = _cluster.Members[1];
        await wiped.KillAsync();
        Directory.Delete(wiped.DataDirectory, recursive: true);
        wiped.Restart();
        await wiped.Program!.PrintedAsync("this member is a voter of its cluster");
        await RotateAsync();

        await using var watch = RunningProgram.Start(Programs.Etcdctl,
            [.. _cluster.Admin.Options, $"--endpoints={wiped.Host.ClientUrl}", "watch", "key", "--rev=1"],
            environment: _cluster.Variables);
        await watch.PrintedAsync("acknowledged");
        Assert.Equal(libraries, LibrariesOf(watch));

        // Both the Ed25519 key and the alert need direct calls to the library.
        var stranger = Issuer.Root("stranger", new Ed25519Key());
        string file = $"{_cluster.Folder}/stranger.pem";
        File.WriteAllText(file, $"{stranger.Pem}\n{stranger.KeyPem}\n");
        await AssertRefusedAsync("remote error: tls: unknown certificate authority",
            "--insecure-skip-tls-verify", $"--cert={file}", $"--key={file}");
    }

    [Fact]
    public async Task A_host_with_only_OpenSSL_4_needs_no_setting()
    {
        string folder = $"{Environment.GetEnvironmentVariable("QUORATE_OPENSSL")}/4.0.1/lib";
        Needs.Require(Directory.Exists(folder), "QUORATE_OPENSSL has no OpenSSL 4.0.1");

        // A private mount namespace hides the system's libraries from the child process only.
        const string Script = """
            for library in /usr/lib/*/libssl.so.*; do mount --bind /dev/null "$library" || exit; done
            LD_LIBRARY_PATH=$1 exec "$0" cluster secret new "$2"
            """;
        await Command.OutputAsync("unshare", ["--mount", "sh", "-c", Script, Programs.Etcdctl, folder, _cluster.Secret]);

        Assert.Contains("PRIVATE KEY", await File.ReadAllTextAsync(_cluster.Secret));
    }

    /// <summary>Lists the mapped files of OpenSSL, as VERSION/lib/NAME. The folders above may be links.</summary>
    private static IEnumerable<string> LibrariesOf(RunningProgram program) => File.ReadLines($"/proc/{program.Id}/maps")
        .Where(line => ((string[])["/libssl.", "/libcrypto."]).Any(line.Contains))
        .Select(line => string.Join('/', line.Split('/')[^3..])).Distinct().Order();

    /// <summary>Returns the libraries that the programs must load.</summary>
    private string[] Use(string version)
    {
        string folder = $"{Environment.GetEnvironmentVariable("QUORATE_OPENSSL")}/{version}/lib", major = version.Split('.')[0];
        Needs.Require(Directory.Exists(folder), $"QUORATE_OPENSSL has no OpenSSL {version}");
        foreach (Dictionary<string, string> each in _cluster.Members.Select(one => one.Variables).Append(_cluster.Variables))
        {
            (each["LD_LIBRARY_PATH"], each["DOTNET_OPENSSL_VERSION_OVERRIDE"]) = (folder, major);
        }

        return [$"{version}/lib/libcrypto.so.{major}", $"{version}/lib/libssl.so.{major}"];
    }

    private async Task RotateAsync()
    {
        await _cluster.Admin.RunAsync("cluster", "secret", "rotate", _cluster.Secret);
        _cluster.Members.ForEach(_cluster.CopySecretTo);
        await _cluster.IssueAsync("root", _cluster.AdminProfile);
        await _cluster.RetireAsync();
        _cluster.Members.ForEach(_cluster.CopySecretTo);
        await _cluster.SettledAsync();
    }

    /// <summary>Retries, because etcdctl's diagnosis has a time limit that a busy machine can exceed.</summary>
    private Task AssertRefusedAsync(string reason, params string[] credentials)
    {
        Ctl ctl = _cluster.With() with { Endpoints = _cluster.Members[0].Host.ClientUrl, Options = credentials };
        Command? last = null;
        return Eventually.HoldsAsync(async () => (last = await ctl.TryAsync("get", "key", "--command-timeout=1s")).ExitCode != 0
            && last.Error.Contains(reason, StringComparison.Ordinal), () => $"{last}");
    }
}
