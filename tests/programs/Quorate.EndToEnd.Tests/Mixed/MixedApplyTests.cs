using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Mixed;

/// <summary>
/// Applying the same Raft log must produce the same bbolt buckets in Go etcd and in Quorate. QUORATE_APPLY_REQUESTS sets the
/// number of requests. Each batch of 2,500 requests gets a new cluster and the next seed. QUORATE_FIRST_SEED sets the first seed.
/// </summary>
[Interop]
public sealed class MixedApplyTests(ITestOutputHelper output)
{
    private const int DefaultSeed = 736599958;
    private const int DefaultRequests = 1000;
    private const int RequestsAfterRestore = 200;
    private const int RequestsOfRun = 2500;

    private static readonly string[] s_flags = ["--bcrypt-cost=4", "--strict-reconfig-check=false"];

    [Theory]
    [GoReleases(EveryPatch = true)]
    public async Task Random_requests_produce_the_same_bbolt_bucket_contents_in_Quorate_and_Go_etcd(string release)
    {
        var go = GoEtcd.Of(release);
        int firstSeed = Number("QUORATE_FIRST_SEED", DefaultSeed), requests = Number("QUORATE_APPLY_REQUESTS", DefaultRequests);
        int runs = (requests + RequestsOfRun - 1) / RequestsOfRun;
        string[] failures = new string[runs];

        // Each test cluster spends most of its time waiting for elections and disks, so several clusters run in parallel.
        await Parallel.ForAsync(0, runs, new ParallelOptions { MaxDegreeOfParallelism = 6 }, async (run, _) =>
        {
            try
            {
                await using TestCluster cluster = MixedClusters.Create(go.Minor, Host.Loopbacks(2),
                    [go.Etcd, Programs.Etcd], s_flags);
                cluster.Members[1].ExtraArguments.Add(DivergenceReports.FrequentChecks);
                await MixedClusters.StartAsync(cluster);
                await new SameLog(go, output)
                    .AssertAsync(cluster, firstSeed + run, Math.Min(RequestsOfRun, requests - (run * RequestsOfRun)));
                output.WriteLine($"{await DivergenceReports.AssertNoneAsync(cluster.Members[1])} hashes compared, no alarm");
            }
            catch (Exception error) when (runs > 1)
            {
                output.WriteLine($"seed {firstSeed + run}: {error}");
                failures[run] = $"seed {firstSeed + run}: {error.Message}";
            }
        });
        Assert.DoesNotContain(failures, failure => failure is not null);
    }

    [Theory]
    [GoReleases(From = "3.5")]
    public async Task Quorate_and_Go_etcd_store_the_same_data_for_random_requests_after_a_restore_with_a_revision_bump(
        string release)
    {
        var go = GoEtcd.Of(release);
        string file = Path.GetTempFileName();
        await using (TestCluster source = await TestCluster.StartAsync([go.Etcd]))
        {
            var ctl = Ctl.To(source.Members[0]);
            foreach (string key in (string[])["a", "b", "c", "a"])
            {
                await ctl.RunAsync("put", key, "before");
            }

            await ctl.RunAsync("del", "b");
            File.Delete(file);
            await ctl.RunAsync("snapshot", "save", file);
        }

        await using TestCluster cluster = MixedClusters.Create(go.Minor, Host.Loopbacks(2),
            [go.Etcd, Programs.Etcd], s_flags);
        foreach ((ClusterMember member, string tool) in cluster.Members.Zip([go.SnapshotTool, Programs.Etcdutl]))
        {
            await Command.OutputAsync(tool,
            [
                "snapshot", "restore", file, "--name", member.Name, "--data-dir", member.DataDirectory, "--bump-revision", "1000",
                "--mark-compacted",
                "--initial-cluster", cluster.InitialCluster, "--initial-advertise-peer-urls", member.Host.PeerUrl,
                "--initial-cluster-token", "etcd-cluster-1",
            ]);
        }

        File.Delete(file);
        cluster.Members[1].ExtraArguments.Add(DivergenceReports.FrequentChecks);
        await MixedClusters.StartAsync(cluster);
        await cluster.AssertEqualHashesAsync();
        await new SameLog(go, output).AssertAsync(cluster, DefaultSeed, RequestsAfterRestore);
        await cluster.AssertEqualHashesAsync();
        await DivergenceReports.AssertNoneAsync(cluster.Members[1]);
    }

    private static int Number(string variable, int otherwise) =>
        int.TryParse(Environment.GetEnvironmentVariable(variable), out int number) ? number : otherwise;
}
