using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Secrets;

/// <summary>Follows the manual's page on a company's certificates, with a real Vault.</summary>
[Interop]
public sealed class CompanyCertificatesPageTests : IAsyncDisposable
{
    private readonly SecretCluster _cluster = new("https");

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_person_a_job_and_a_pod_get_access_and_lose_it()
    {
        string bin = $"{Programs.Root}/artifacts/vault/bin", address = $"{Host.Loopback().Address}:2379";
        Needs.Require(File.Exists($"{bin}/vault"), "Vault is not installed");
        var variables = new Dictionary<string, string>
        {
            ["PATH"] = $"{bin}:{Path.GetDirectoryName(Programs.Etcdctl)}:{Environment.GetEnvironmentVariable("PATH")}",
            ["HOME"] = _cluster.Folder,
            ["VAULT_ADDR"] = $"http://{address}",
            ["ETCDCTL_PROFILE"] = _cluster.AdminProfile,
            ["ETCDCTL_DIAL_TIMEOUT"] = "20s",
            ["ETCDCTL_COMMAND_TIMEOUT"] = "20s",
        };
        await using var vault =
            RunningProgram.Start($"{bin}/vault", ["server", "-dev", $"-dev-listen-address={address}"], environment: variables);
        await _cluster.CreateSecretAsync();
        ClusterMember member = _cluster.Members[0];
        member.ExtraArguments.Add($"--cluster-secret={_cluster.Secret}");
        member.Start(member.PeerEntry);
        await (_cluster.With($"--cluster-secret={_cluster.Secret}") with { Endpoints = member.Host.ClientUrl })
            .RunAsync("cluster", "issue", "root", $"--out={_cluster.AdminProfile}");
        await (_cluster.Admin with { Endpoints = member.Host.ClientUrl }).UntilAsync(_ => true, "get", "a");
        await vault.PrintedAsync("Root Token");
        await RunAsync("vault secrets enable pki", "vault write pki/root/generate/internal common_name=Company");

        await RunAsync(Blocks("Trust the issuer"));
        await RunAsync("""
            echo '{"roles": {"pay": [{"allow": "readwrite", "prefix": "/pay/"}]},
              "users": {"ann": ["pay"], "deploy": ["pay"], "spiffe://corp/ns/pay/sa/api": ["pay"]}}' | etcdctl auth import - --yes
            """);
        Assert.EndsWith("OK\n", await RunAsync(Blocks("A person")));
        Assert.Contains("\"value\":\"YW5u\"", await RunAsync(Blocks("A CI job")));
        Assert.EndsWith("/pay/owner\nann\n", await RunAsync(Blocks("A pod")));

        await RunAsync(Blocks("Withdraw access")[0]);
        Assert.Contains("permission denied", await RepeatAsync("A person"));
        await RunAsync(Blocks("Withdraw access")[1]);
        Assert.Contains("unknown ca", await RepeatAsync("A CI job"));

        Task<string> RepeatAsync(string heading) => RunAsync($"! {Blocks(heading)[^1].Split('\n')[^1]} 2>&1");

        Task<string> RunAsync(params string[] blocks) => Command.OutputAsync("bash",
            ["-ec", $"cd {_cluster.Folder}\n{string.Join('\n', blocks)}".Replace("10.0.0.1", member.Host.Address)],
            environment: variables);
    }

    private static string[] Blocks(string heading) => ManualShell.Blocks("company-certificates.md", heading);
}
