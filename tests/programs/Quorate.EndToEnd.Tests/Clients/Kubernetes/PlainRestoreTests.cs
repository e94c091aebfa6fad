using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients.Kubernetes;

/// <summary>Restores one member without flags, as Kubespray does, under an API server that keeps running.</summary>
[Interop]
public sealed class PlainRestoreTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-drill-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task The_API_servers_cache_has_the_restored_objects_and_later_ones_without_a_restart()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd], "--unsafe-no-fsync");
        ClusterMember member = cluster.Members[0];
        await ControlPlane.WriteServiceAccountKeysAsync(_folder);
        await using ControlPlane plane =
            await ControlPlane.StartApiServerAsync(_folder, $"--etcd-servers={member.Host.ClientUrl}");
        await CreatePodAsync("saved");
        await Ctl.To(member).RunAsync("snapshot", "save", $"{_folder}/backup.db");
        await plane.KubectlAsync("delete pod saved");
        await CreatePodAsync("discarded");
        await CacheHasAsync("discarded");

        await member.KillAsync();
        member.Wipe();
        await Command.OutputAsync(Programs.Etcdutl,
            ["snapshot", "restore", $"{_folder}/backup.db", "--data-dir", member.DataDirectory]);
        member.Restart();

        await CacheHasAsync("saved");
        await CreatePodAsync("later");
        await CacheHasAsync("later", "saved");

        Task CreatePodAsync(string name) => plane.SendAsync(HttpMethod.Post, "/api/v1/namespaces/default/pods",
            $$"""{ "metadata": { "name": "{{name}}" }, "spec": { "containers": [{ "name": "web", "image": "web" }] } }""");

        Task CacheHasAsync(params string[] names) => Eventually.HoldsAsync(async () =>
        {
            try
            {
                return (await plane.PodsAsync("?resourceVersion=0")).Select(pod => pod.Name).SequenceEqual(names);
            }
            catch (HttpRequestException)
            {
                // The API server rejects requests while it refills its cache.
                return false;
            }
        }, () => plane.Output, seconds: 120);
    }
}
