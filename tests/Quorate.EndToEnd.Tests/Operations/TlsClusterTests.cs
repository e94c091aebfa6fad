using System.Net;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Server.Tests.Security;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>TLS between members of both kinds, and with Go's etcdctl (spec 06 §10).</summary>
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

    [Fact]
    public async Task Members_of_both_kinds_know_each_other_by_their_certificates()
    {
        string go = Programs.Go("3.5", "etcd");
        await using var cluster = new TestCluster();
        foreach (string program in (string[])[go, Programs.Etcd, Programs.Etcd])
        {
            var member = new ClusterMember($"m{cluster.Members.Count + 1}", Host.Loopback() with { Scheme = "https" }, program);
            // Peers of one machine call from 127.0.0.1, wherever they listen.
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
        foreach (string ctl in (string[])[Programs.Go("3.5", "etcdctl"), Programs.Etcdctl])
        {
            foreach (ClusterMember member in cluster.Members)
            {
                await Client(ctl, member, "client").UntilAsync(output => output.Contains("OK", StringComparison.Ordinal), "put",
                    member.Name, ctl);
                Assert.Contains(ctl, await Client(ctl, cluster.Members[0], "client").RunAsync("get", member.Name));
            }
        }

        // A stranger comes in nowhere, whatever he shows.
        using var strangers = new TestAuthority(_directory, "strangers");
        strangers.Sign("stranger").Dispose();
        Command refused = await Client(Programs.Go("3.5", "etcdctl"), cluster.Members[1],
            "stranger").TryAsync("--command-timeout=1s", "--dial-timeout=1s", "get", "a");
        Assert.NotEqual(0, refused.ExitCode);
        await Eventually.HoldsAsync(() =>
            Task.FromResult(cluster.Members[1].Program!.Output.Contains("certificate signed by unknown authority",
            StringComparison.Ordinal)),
            () => cluster.Members[1].Program!.Output);

        // A member whose certificate was renewed continues with it, and is known to the others.
        _authority.Sign("m2", IPAddress.Parse(cluster.Members[1].Host.Address), "localhost").Dispose();
        await cluster.Members[0].KillAsync();
        cluster.Members[0].Restart();
        await Client(Programs.Etcdctl, cluster.Members[0], "client").UntilAsync(output =>
            output.Contains("OK", StringComparison.Ordinal), "put", "renewed", "yes");
    }

    [Fact]
    public async Task Members_of_both_kinds_make_their_own_certificates()
    {
        string go = Programs.Go("3.5", "etcd");
        await using var cluster = new TestCluster();
        foreach (string program in (string[])[go, Programs.Etcd, Programs.Etcd])
        {
            var member = new ClusterMember($"m{cluster.Members.Count + 1}", Host.Loopback() with { Scheme = "https" }, program);
            member.ExtraArguments.AddRange(["--auto-tls", "--peer-auto-tls"]);
            cluster.Members.Add(member);
        }

        cluster.Members.ForEach(member => member.Start(cluster.InitialCluster));
        foreach (ClusterMember member in cluster.Members)
        {
            var ctl = new Ctl(Programs.Go("3.5", "etcdctl"), member.Host.ClientUrl);
            await ctl.UntilAsync(output => output.Contains("OK", StringComparison.Ordinal), "--insecure-transport=false",
                "--insecure-skip-tls-verify", "put", "a", "b");

            // The certificate is an authority of its own: a client can be told to trust it. That of 3.5 is none.
            if (member.Executable != go)
            {
                await ctl.RunAsync($"--cacert={member.DataDirectory}/fixtures/client/cert.pem", "get", "a");
            }
        }
    }

    private string[] Files(string prefix, string name) =>
        [$"--{prefix}cert-file={Path.Combine(_directory, name + ".crt")}",
            $"--{prefix}key-file={Path.Combine(_directory, name + ".key")}"];

    private CtlWithTls Client(string program, ClusterMember member, string name) => new(
        new Ctl(program, member.Host.ClientUrl),
        [$"--cacert={_authority.CaFile}", $"--cert={Path.Combine(_directory, name + ".crt")}",
            $"--key={Path.Combine(_directory, name + ".key")}"]);

    /// <summary>A client with the flags for its certificate before every command.</summary>
    private sealed record CtlWithTls(Ctl Ctl, string[] Flags)
    {
        public Task<Command> TryAsync(params string[] arguments) => Ctl.TryAsync([.. Flags, .. arguments]);

        public Task<string> RunAsync(params string[] arguments) => Ctl.RunAsync([.. Flags, .. arguments]);

        public Task<string> UntilAsync(Func<string, bool> fits, params string[] arguments) =>
            Ctl.UntilAsync(fits, [.. Flags, .. arguments]);
    }
}
