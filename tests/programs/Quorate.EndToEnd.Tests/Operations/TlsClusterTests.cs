using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>Tests TLS between Quorate and Go etcd members, and with Go's etcdctl (spec 06 §10).</summary>
public sealed class TlsClusterTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("quorate-tls-").FullName;
    private readonly TestAuthority _authority;

    public TlsClusterTests() => _authority = new TestAuthority(_directory);

    public void Dispose()
    {
        _authority.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Theory]
    [GoReleases(From = "3.5")]
    public async Task Quorate_and_Go_etcd_members_authenticate_each_other_with_mutual_TLS(string release)
    {
        var go = GoEtcd.Of(release);
        await using var cluster = new TestCluster();
        foreach (string program in (string[])[go.Etcd, Programs.Etcd, Programs.Etcd])
        {
            var member = new ClusterMember($"m{cluster.Members.Count + 1}", Host.Loopback() with { Scheme = "https" }, program);
            // Include "localhost" in the certificate, because peers on one machine connect from 127.0.0.1, whichever address they
            // listen on.
            _authority.Sign(member.Name, IPAddress.Parse(member.Host.Address), "localhost").Dispose();
            member.ExtraArguments.AddRange(
            [
                .. Files("", member.Name), .. Files("peer-", member.Name), $"--trusted-ca-file={_authority.CaFile}",
                $"--peer-trusted-ca-file={_authority.CaFile}", "--client-cert-auth", "--peer-client-cert-auth",
            ]);
            cluster.Members.Add(member);
        }

        cluster.Members.ForEach(member => member.Start(cluster.InitialCluster));
        _authority.Sign("client").Dispose();
        foreach (string ctl in (string[])[go.Etcdctl, Programs.Etcdctl])
        {
            foreach (ClusterMember member in cluster.Members)
            {
                await Client(ctl, member, "client").UntilAsync(output => output.Contains("OK", StringComparison.Ordinal), "put",
                    member.Name, ctl);
                Assert.Contains(ctl, await Client(ctl, cluster.Members[0], "client").RunAsync("get", member.Name));
            }
        }

        // A client with a certificate from an untrusted CA is rejected.
        using var untrusted = new TestAuthority(_directory, "strangers");
        untrusted.Sign("stranger").Dispose();
        Command refused = await Client(go.Etcdctl, cluster.Members[1],
            "stranger").TryAsync("--command-timeout=1s", "--dial-timeout=1s", "get", "a");
        Assert.NotEqual(0, refused.ExitCode);
        await Eventually.HoldsAsync(() =>
            Task.FromResult(cluster.Members[1].Program!.Output.Contains("certificate signed by unknown authority",
            StringComparison.Ordinal)),
            () => cluster.Members[1].Program!.Output);

        // A member picks up a renewed certificate without a restart, and its peers accept it.
        _authority.Sign("m2", IPAddress.Parse(cluster.Members[1].Host.Address), "localhost").Dispose();
        await cluster.Members[0].KillAsync();
        cluster.Members[0].Restart();
        await Client(Programs.Etcdctl, cluster.Members[0], "client").UntilAsync(output =>
            output.Contains("OK", StringComparison.Ordinal), "put", "renewed", "yes");
    }

    [Theory]
    [GoReleases(From = "3.5")]
    public async Task Quorate_and_Go_etcd_members_form_a_cluster_with_auto_TLS(string release)
    {
        var go = GoEtcd.Of(release);
        await using var cluster = new TestCluster();
        foreach (string program in (string[])[go.Etcd, Programs.Etcd, Programs.Etcd])
        {
            var member = new ClusterMember($"m{cluster.Members.Count + 1}", Host.Loopback() with { Scheme = "https" }, program);
            member.ExtraArguments.AddRange(["--auto-tls", "--peer-auto-tls"]);
            cluster.Members.Add(member);
        }

        cluster.Members.ForEach(member => member.Start(cluster.InitialCluster));
        foreach (ClusterMember member in cluster.Members)
        {
            var ctl = new Ctl(go.Etcdctl, member.Host.ClientUrl);
            await ctl.UntilAsync(output => output.Contains("OK", StringComparison.Ordinal), "--insecure-transport=false",
                "--insecure-skip-tls-verify", "put", "a", "b");

            // Quorate's generated certificate is a CA, so a client can trust it with --cacert. The certificate that etcd 3.5
            // generates is not a CA.
            if (member.Executable != go.Etcd)
            {
                await ctl.RunAsync($"--cacert={member.DataDirectory}/fixtures/client/cert.pem", "get", "a");
            }
        }
    }

    [Theory]
    [InlineData("", "TLS1.2", false)]
    [InlineData("", "TLS1.3", false)]
    [InlineData("", "TLS1.2", true)]
    [InlineData("", "TLS1.3", true)]
    [GoReleases("TLS1.2", false, From = "3.5")]
    public async Task A_member_logs_the_TLS_error_when_a_peer_rejects_the_common_name_in_the_members_certificate(
        string release, string protocol, bool isMutual)
    {
        await using var cluster = new TestCluster();
        foreach (string program in (string[])[release.Length == 0 ? Programs.Etcd : GoEtcd.Of(release).Etcd, Programs.Etcd])
        {
            var member = new ClusterMember($"m{cluster.Members.Count + 1}", Host.Loopback() with { Scheme = "https" }, program);
            _authority.Sign(member.Name, IPAddress.Parse(member.Host.Address), "localhost").Dispose();
            member.ExtraArguments.AddRange([.. Files("", member.Name), .. Files("peer-", member.Name),
                $"--peer-trusted-ca-file={_authority.CaFile}", $"--tls-max-version={protocol}",
                $"--peer-cert-allowed-cn={(isMutual ? member.Name : "m1")}"]);
            cluster.Members.Add(member);
        }

        cluster.Members.ForEach(member => member.Start(cluster.InitialCluster));
        RunningProgram refused = cluster.Members[1].Program!;
        await Eventually.HoldsAsync(() => Task.FromResult(refused.Output.Split('\n').Any(line =>
            line.Contains("a peer rejected the certificate of this member", StringComparison.Ordinal)
            && line.Contains("remote error: tls: bad certificate", StringComparison.Ordinal))), () => refused.Output);
    }

    [Theory]
    [InlineData(1, "connection refused")]
    [InlineData(2, "refuses an RSA key of 1024 bits")]
    public async Task Etcdctl_rejects_a_1024_bit_RSA_key_only_if_the_OpenSSL_security_level_forbids_it(int level, string expected)
    {
        using var key = RSA.Create(1024);
        using X509Certificate2 certificate = new CertificateRequest("CN=a", key, HashAlgorithmName.SHA256,
            RSASignaturePadding.Pkcs1).CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddDays(1));
        string pair = $"{_directory}/a.pem", settings = $"{_directory}/openssl.cnf";
        File.WriteAllText(pair, $"{certificate.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}\n");
        File.WriteAllText(settings,
            $"openssl_conf=a\n[a]\nssl_conf=b\n[b]\nsystem_default=c\n[c]\nCipherString=HIGH:@SECLEVEL={level}\n");
        Command command = await Command.RunAsync(Programs.Etcdctl, [$"--endpoints=https://{Host.Loopback().Address}:2379",
            $"--cert={pair}", $"--key={pair}", "--command-timeout=100ms", "get", "k"],
            environment: new Dictionary<string, string> { ["OPENSSL_CONF"] = settings });
        Assert.True(command.Error.Contains(expected, StringComparison.Ordinal), command.Error);
    }

    private string[] Files(string prefix, string name) =>
        [$"--{prefix}cert-file={Path.Combine(_directory, name + ".crt")}",
            $"--{prefix}key-file={Path.Combine(_directory, name + ".key")}"];

    private CtlWithTls Client(string program, ClusterMember member, string name) => new(
        new Ctl(program, member.Host.ClientUrl),
        [$"--cacert={_authority.CaFile}", $"--cert={Path.Combine(_directory, name + ".crt")}",
            $"--key={Path.Combine(_directory, name + ".key")}"]);

    /// <summary>An etcdctl that adds its TLS flags to every command.</summary>
    private sealed record CtlWithTls(Ctl Ctl, string[] Flags)
    {
        public Task<Command> TryAsync(params string[] arguments) => Ctl.TryAsync([.. Flags, .. arguments]);

        public Task<string> RunAsync(params string[] arguments) => Ctl.RunAsync([.. Flags, .. arguments]);

        public Task<string> UntilAsync(Func<string, bool> fits, params string[] arguments) =>
            Ctl.UntilAsync(fits, [.. Flags, .. arguments]);
    }
}
