using Quorate.EndToEnd.Tests.Clients.Kubernetes;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Deployments;

/// <summary>Tests deploy/kubernetes, and the commands that deploy/README.md gives for it.</summary>
[Interop]
public sealed class KubernetesManifestTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-manifests-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task The_Kubernetes_API_server_accepts_Quorates_manifests_under_the_restricted_Pod_Security_Standard()
    {
        await ControlPlane.WriteServiceAccountKeysAsync(_folder);
        await using TestCluster store = await TestCluster.StartAsync([Programs.Etcd], "--unsafe-no-fsync");
        await using ControlPlane plane = await ControlPlane.StartApiServerAsync(_folder,
            $"--etcd-servers={store.Members[0].Host.ClientUrl}");
        Task<string> KubectlAsync(params string[] words) => Command.OutputAsync(ControlPlane.Find("kubectl"),
        [
            plane.AccessFlag, $"--cache-dir={_folder}/cache", $"--namespace={StatefulSet.Namespace}", "--warnings-as-errors",
            .. words,
        ]);

        await KubectlAsync("create", "namespace", StatefulSet.Namespace);
        await KubectlAsync("label", "namespace", StatefulSet.Namespace, "pod-security.kubernetes.io/warn=restricted");
        await KubectlAsync("apply", "--validate=strict", $"--filename={DeployFolder.PathOf("kubernetes")}");

        // Check what the Kubernetes API server does not validate: that the names and label selectors in the manifests match, and
        // that no pod has to wait for another pod before it starts.
        const string Labels = """{"app.kubernetes.io/name":"etcd"}""";
        Assert.Equal($"etcd Parallel {Labels};etcd None true {Labels};etcd-client {Labels};1 {Labels}", await KubectlAsync("get",
            "statefulset/etcd", "service/etcd", "service/etcd-client", "poddisruptionbudget/etcd", "--output=jsonpath="
            + "{.items[0].spec['serviceName', 'podManagementPolicy']} {.items[0].spec.template.metadata.labels};"
            + "{.items[1].metadata.name} {.items[1].spec['clusterIP', 'publishNotReadyAddresses', 'selector']};"
            + "{.items[2].metadata.name} {.items[2].spec.selector};"
            + "{.items[3].spec.maxUnavailable} {.items[3].spec.selector.matchLabels}"));
    }

    /// <summary>One pod returns with a new address, and another pod returns without its volume.</summary>
    [Fact]
    public async Task The_etcd_cluster_survives_replacing_its_pods_and_scaling_its_StatefulSet()
    {
        StatefulSet set = await StatefulSet.ReadAsync(_folder);
        await Command.OutputAsync("bash", ["-e"],
            $"mkdir {_folder}/etcd-tls; cd {_folder}/etcd-tls\n{DeployFolder.Block("openssl")}");
        await using Containers pods = await Containers.CreateAsync(_folder);
        string[] status = DeployFolder.Etcdctl("kubectl", "member status");

        // The members wait until their DNS names resolve. Kubernetes must not restart the pods during that wait.
        await StartAsync(0, 1, 2);
        Assert.Equal(3, set.Replicas);
        Assert.False(await pods.ProbeAsync("etcd-0", set.Probe("readiness")));
        await ExecAsync(DeployFolder.Etcdctl("kubectl", "cluster init"));
        await ReadyAsync(0, 1, 2);
        await ExecAsync("etcdctl", "put", "greeting", "hello");
        Dictionary<string, string> founded = await IdsAsync();

        await pods.DeleteAsync("etcd-1");
        await StartAsync(1);
        await ReadyAsync(0, 1, 2);
        Assert.Equal(founded, await IdsAsync());

        await pods.DeleteAsync("etcd-0");
        Directory.Delete($"{_folder}/data-etcd-0", recursive: true);
        await StartAsync(0);
        await ReadyAsync(0, 1, 2);
        Dictionary<string, string> repaired = await IdsAsync();
        Assert.Equal(["etcd-0"], founded.Keys.Where(name => repaired[name] != founded[name]));

        await StartAsync(3, 4);
        await ReadyAsync(3, 4);
        await pods.ExecUntilAsync("etcd-0", "can lose 2 more members", status);

        // Kubernetes keeps restarting the pod of a removed member until the StatefulSet is scaled down.
        await ExecAsync(DeployFolder.Etcdctl("kubectl", "member remove etcd-4"));
        await ExecAsync(DeployFolder.Etcdctl("kubectl", "member remove etcd-3"));
        await pods.DeleteAsync("etcd-4");
        await pods.StartAsync(set.Pod(4));
        pods.PublishNames();
        await pods.LogsAsync("etcd-4", "permanently removed");
        await pods.DeleteAsync("etcd-4");
        await pods.DeleteAsync("etcd-3");
        pods.PublishNames();
        Assert.Equal(repaired, await IdsAsync());
        await pods.ExecUntilAsync("etcd-0", "can lose 1 more member", status);
        Assert.Equal("greeting\nhello\n", await ExecAsync("etcdctl", "get", "greeting"));

        async Task StartAsync(params int[] ordinals)
        {
            foreach (int ordinal in ordinals)
            {
                await pods.StartAsync(set.Pod(ordinal));
            }

            await PassAsync("startup", ordinals);
            await PassAsync("liveness", ordinals);
            pods.PublishNames();
        }

        Task ReadyAsync(params int[] ordinals) => PassAsync("readiness", ordinals);

        async Task PassAsync(string probe, int[] ordinals)
        {
            foreach (int ordinal in ordinals)
            {
                await Eventually.HoldsAsync(() => pods.ProbeAsync($"etcd-{ordinal}", set.Probe(probe)),
                    () => $"the {probe} probe of etcd-{ordinal}\n{pods.Output}", seconds: 120);
            }
        }

        Task<string> ExecAsync(params string[] command) => pods.ExecUntilAsync("etcd-0", "", command);

        async Task<Dictionary<string, string>> IdsAsync() => (await ExecAsync("etcdctl", "member", "list")).TrimEnd().Split('\n')
            .Select(line => line.Split(", ")).ToDictionary(fields => fields[2], fields => fields[0]);
    }
}
