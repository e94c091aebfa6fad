using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>Migrates a cluster from Go etcd to Quorate while a client writes. Mutual TLS and auth are enabled.</summary>
[Interop]
public sealed class JoinMigrationTests
{
    /// <summary>Each time a Quorate member has joined, one Go member is removed.</summary>
    [Theory]
    [GoReleases(From = "3.5")]
    public async Task A_Go_etcd_cluster_can_be_migrated_to_Quorate_with_the_join_flag(string release)
    {
        var go = GoEtcd.Of(release);
        using var certified = new CertifiedMembers();
        await using var cluster = new TestCluster();
        ClusterMember[] old = [.. Enumerable.Range(1, 3)
            .Select(number => certified.Make($"go{number}", Host.Loopback(), go.Minor, go.Etcd))];
        ClusterMember[] added = [.. Enumerable.Range(1, 3)
            .Select(number => certified.Make($"new{number}", Host.Loopback(), go.Minor, Programs.Etcd))];
        string initialCluster = string.Join(',', old.Select(member => member.PeerEntry));
        cluster.Members.AddRange([.. old, .. added]);

        // On loopback, every connection comes from 127.0.0.1, which is in no member's certificate.
        Array.ForEach(old, member => member.ExtraArguments.Add(go.SkipPeerSanFlag));
        Array.ForEach(added, member => member.ExtraArguments.Add("--peer-skip-client-san-verification"));
        Array.ForEach(old, member => member.Start(initialCluster));
        string[] flags = [.. certified.ClientFlags, "--dial-timeout=20s", "--command-timeout=20s"];
        var ctl = new Ctl(go.Etcdctl, Ctl.EndpointsOf(old)) { Options = flags };
        await ctl.UntilAsync(_ => true, "endpoint", "health");
        await CertifiedMembers.EnableUsersAsync(ctl);
        ctl = ctl with { Options = [.. flags, "--user=root:secret"] };
        await using EtcdClient client = Connect(certified, cluster.Members);
        using var stop = new CancellationTokenSource();
        Task<List<string>> writer = WriteAsync(client, stop.Token);

        try
        {
            foreach ((ClusterMember leaving, ClusterMember joining) in old.Zip(added))
            {
                joining.ExtraArguments.RemoveAll(flag => flag.StartsWith("--compat-version", StringComparison.Ordinal));
                joining.Variables["ETCD_JOIN_USER"] = "root:secret";
                joining.Join(cluster.Members);
                Ctl own = ctl with { Endpoints = joining.Host.ClientUrl };
                await Eventually.HoldsAsync(() => Task.FromResult(joining.Program!.Output.Contains("is a voter of its cluster")),
                    () => joining.Program!.Output, seconds: 120);
                Assert.Equal(4, (await own.UntilAsync(_ => true, "member", "list")).Split('\n').Count(IsStartedVoter));
                await (own with { Program = Programs.Etcdctl }).UntilAsync(_ => true, "member", "remove", leaving.Name);
                await leaving.Program!.ExitAsync();
            }
        }
        finally
        {
            await stop.CancelAsync();
        }

        List<string> acknowledged = await writer;
        foreach (ClusterMember member in added)
        {
            Ctl own = ctl with { Endpoints = member.Host.ClientUrl };
            string keys = await own.UntilAsync(_ => true, "get", "--prefix", "key", "--keys-only");
            Assert.Subset(keys.Split('\n').ToHashSet(), acknowledged.ToHashSet());
            Command refused = await (own with { Options = flags }).TryAsync("get", "key");
            Assert.Contains("permission denied", refused.Error);
        }

        Assert.NotEmpty(acknowledged);
        IReadOnlyList<MemberInfo> members = await client.ListMembersAsync(TestContext.Current.CancellationToken);
        Assert.Equal(["new1", "new2", "new3"], members.Where(each => !each.IsLearner).Select(each => each.Name).Order());
    }

    private static bool IsStartedVoter(string line) =>
        line.Contains(", started, ", StringComparison.Ordinal) && line.EndsWith(", false", StringComparison.Ordinal);

    private static EtcdClient Connect(CertifiedMembers certified, IEnumerable<ClusterMember> members) => new(new EtcdClientOptions
    {
        Endpoints = [.. members.Select(member => member.Host.ClientUrl)],
        Tls = new SslClientAuthenticationOptions
        {
            ClientCertificates =
                [X509Certificate2.CreateFromPemFile($"{certified.Folder}/client.crt", $"{certified.Folder}/client.key")],
            CertificateChainPolicy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile($"{certified.Folder}/ca.crt") },
                RevocationMode = X509RevocationMode.NoCheck,
            },
        },
        User = "root",
        Password = "secret",
    });

    /// <summary>Returns the keys whose puts were acknowledged.</summary>
    private static async Task<List<string>> WriteAsync(EtcdClient client, CancellationToken stop)
    {
        List<string> acknowledged = [];
        for (int number = 0; !stop.IsCancellationRequested; number++)
        {
            try
            {
                await client.PutAsync($"key{number}", "value", cancellation: CancellationToken.None);
                acknowledged.Add($"key{number}");
            }
            catch (EtcdException)
            {
                // The put may or may not have taken effect.
            }

            await Task.Delay(5, CancellationToken.None);
        }

        return acknowledged;
    }
}
