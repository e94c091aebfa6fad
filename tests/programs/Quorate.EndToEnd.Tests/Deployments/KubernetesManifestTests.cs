using Quorate.EndToEnd.Tests.Clients.Kubernetes;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Deployments;

/// <summary>Tests the Helm chart, the plain manifests, and the commands of deploy/kubernetes.md.</summary>
[Interop]
public sealed class KubernetesManifestTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-manifests-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    /// <summary>To update the manifests, run deploy/helm/render.</summary>
    [Fact]
    public async Task The_plain_manifests_equal_the_output_of_the_chart()
    {
        await Command.OutputAsync(DeployFolder.PathOf("helm/render"), [_folder],
            environment: new Dictionary<string, string> { ["HELM"] = ControlPlane.Find("helm"), ["KUBECONFIG"] = "/dev/null" });

        Assert.Empty(await Command.OutputAsync("diff", ["-ru", DeployFolder.PathOf("kubernetes"), _folder]));
    }

    [Fact]
    public async Task The_Kubernetes_API_server_accepts_Quorates_manifests_under_the_restricted_Pod_Security_Standard()
    {
        await ControlPlane.WriteServiceAccountKeysAsync(_folder);
        await using TestCluster store = await TestCluster.StartAsync([Programs.Etcd], "--unsafe-no-fsync");
        await using ControlPlane plane = await ControlPlane.StartApiServerAsync(_folder,
            $"--etcd-servers={store.Members[0].Host.ClientUrl}");
        Task<string> KubectlAsync(params string[] words) => Command.OutputAsync(ControlPlane.Find("kubectl"),
        [
            plane.AccessFlag, $"--cache-dir={_folder}/cache", $"--namespace={PodManifest.Namespace}", "--warnings-as-errors",
            .. words,
        ]);

        await KubectlAsync("create", "namespace", PodManifest.Namespace);
        await KubectlAsync("label", "namespace", PodManifest.Namespace, "pod-security.kubernetes.io/warn=restricted");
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
        await KubectlAsync("create", "--dry-run=server", "--validate=strict",
            $"--filename={DeployFolder.PathOf("kubernetes/optional")}");

        // Helm takes the objects over, which fails if an immutable field differs.
        Assert.Equal("", await HelmErrorAsync("--take-ownership", "--force-conflicts", "--set=spread=required,nodeSelector.a=b,"
            + "backup.enabled=true,backup.s3=s3://b/p,backup.environmentSecret=s3,backup.encryptionSecret=key,"
            + "backup.serviceAccountName=backup,rescue.enabled=true,tls.enabled=false,extraFlags={--log-level=warn},"
            + $"{ChartValueTests.PodSettings},priorityClassName=system-cluster-critical,"
            + "service.type=NodePort,service.annotations.a=b,topologySpreadConstraints[0].topologyKey=rack,"
            + "topologySpreadConstraints[0].labelSelector.matchLabels.a=label,"
            + "topologySpreadConstraints[0].maxSkew=1,topologySpreadConstraints[0].whenUnsatisfiable=DoNotSchedule"));
        Assert.Equal("NodePort b rack", await KubectlAsync("get", "service/etcd-client", "statefulset/etcd",
            "--output=jsonpath={.items[0].spec.type} {.items[0].metadata.annotations.a} "
            + "{.items[1].spec.template.spec.topologySpreadConstraints[-1:].topologyKey}"));
        Assert.Contains("podLabels cannot change", await HelmErrorAsync(@"--set=podLabels.app\.kubernetes\.io/name=other"));
        Assert.Contains("Remove fullnameOverride", await HelmErrorAsync("--set=fullnameOverride=other"));
        Assert.Equal("", await HelmErrorAsync("--dry-run=server", "--set=fullnameOverride=other,rollout.force=true"));
        Assert.Contains("the members use the dataFolder \"data\"", await HelmErrorAsync("--set=dataFolder=restored"));
        await KubectlAsync("patch", "statefulset/etcd", "--subresource=status",
            """--patch={"status":{"replicas":3,"readyReplicas":2}}""");
        Assert.Contains("only 2 of 3 members are ready", await HelmErrorAsync());
        Assert.Contains("etcdctl member remove", await HelmErrorAsync("--set=replicas=1"));
        Assert.Contains("tls.enabled cannot change", await HelmErrorAsync("--set=replicas=2"));
        Assert.Equal("", await HelmErrorAsync("--force-conflicts", "--set=rollout.force=true,rollout.partition=2"));

        // Pods that have only just become ready hold an upgrade up, unless it may be a repair.
        Assert.Contains("Try again in 30 seconds", await UpgradeWithAsync(ready: 3, available: 1));
        Assert.Equal("", await UpgradeWithAsync(ready: 3, available: 1, "--set=rollout.force=true"));
        Assert.Equal("", await UpgradeWithAsync(ready: 3, available: 2));
        Assert.Equal("", await UpgradeWithAsync(ready: 1, available: 0));
        await KubectlAsync("label", "namespace", PodManifest.Namespace, "pod-security.kubernetes.io/warn-");
        await KubectlAsync("run", "etcd-1", "--image=quorate");
        Assert.Contains("Try again", await UpgradeWithAsync(ready: 3, available: 0));
        await RecordCrashAsync(began: DateTime.UtcNow.AddDays(-1));
        Assert.Contains("Try again", await UpgradeWithAsync(ready: 3, available: 0));
        await RecordCrashAsync(began: DateTime.UtcNow);
        Assert.Equal("", await UpgradeWithAsync(ready: 3, available: 0));

        // A second cluster needs no force for its later upgrades.
        await File.WriteAllTextAsync($"{_folder}/other.yaml", await Command.OutputAsync(ControlPlane.Find("helm"),
            ["--kubeconfig=/dev/null", "template", "other", DeployFolder.PathOf("helm/quorate"), "--set=image=quorate"]));
        await KubectlAsync("create", $"--filename={_folder}/other.yaml");
        Assert.Equal("", await HelmErrorAsync("--dry-run=server", "--take-ownership", "--set=fullnameOverride=other"));

        Task RecordCrashAsync(DateTime began) => KubectlAsync("patch", "pod/etcd-1", "--subresource=status", $$$"""
            --patch={"status":{"containerStatuses":[{"name":"etcd-1","lastState":
              {"terminated":{"exitCode":137,"startedAt":"{{{began:s}}}Z"} } }] } }
            """);

        async Task<string> UpgradeWithAsync(int ready, int available, string flag = "--set=rollout.force=false")
        {
            await KubectlAsync("patch", "statefulset/etcd", "--subresource=status",
                $$$"""--patch={"status":{"replicas":3,"readyReplicas":{{{ready}}},"availableReplicas":{{{available}}} }}""");
            return await HelmErrorAsync("--dry-run=server", flag);
        }

        async Task<string> HelmErrorAsync(params string[] flags)
        {
            Command helm = await Command.RunAsync(ControlPlane.Find("helm"),
            [
                plane.AccessFlag, $"--namespace={PodManifest.Namespace}", "upgrade", "--install", "etcd",
                DeployFolder.PathOf("helm/quorate"), "--set=image=quorate", .. flags,
            ], environment: new Dictionary<string, string> { ["KUBECACHEDIR"] = $"{_folder}/cache" });
            return helm.Error;
        }
    }

    /// <summary>One pod returns with a new address, and another pod returns without its volume.</summary>
    [Fact]
    public async Task The_etcd_cluster_survives_replacing_its_pods_and_scaling_and_is_restored_from_its_backup()
    {
        PodManifest set = await PodManifest.RenderAsync(_folder, "statefulset");
        Directory.CreateDirectory($"{_folder}/etcd-secret");
        await Command.OutputAsync(Programs.Etcdctl, ["cluster", "secret", "new", $"{_folder}/etcd-secret/cluster.secret"]);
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

        // A wrong folder stops a rollout at its first pod, which keeps its ID.
        await pods.DeleteAsync("etcd-1");
        await UseFolderAsync("wrong", 1);
        await pods.LogsAsync("etcd-1", "has the cluster's data in /var/lib/etcd/data");
        await pods.DeleteAsync("etcd-1");
        await UseFolderAsync("data", 1);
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

        // A mistake is made after the backup has stopped. The restore reverts it on all members.
        Directory.CreateDirectory($"{_folder}/key");
        await File.WriteAllTextAsync($"{_folder}/key/key", string.Concat(Enumerable.Repeat("0123456789abcdef", 4)));
        await ExecAsync(DeployFolder.Etcdctl("kubectl", "role add quorate-backup"));
        await ExecAsync(DeployFolder.Etcdctl("kubectl", "user add backup"));
        await ExecAsync(DeployFolder.Etcdctl("kubectl", "user grant-role backup"));
        Directory.CreateDirectory($"{_folder}/profile");
        await File.WriteAllTextAsync($"{_folder}/profile/backup.profile",
            await ExecAsync("etcdctl", "cluster", "issue", "backup", "--out=-"));
        const string Values = "backup.enabled=true,backup.encryptionSecret=key,backup.profileSecret=profile";
        const string Key = "--encryption-key-file=/run/backup/key";
        ContainerSpec backup = (await PodManifest.RenderAsync(_folder, "backup", Values)).Pod(0);
        ContainerSpec rescue = (await PodManifest.RenderAsync(_folder, "rescue", $"{Values},rescue.enabled=true")).Pod();
        await pods.StartAsync(backup);
        await pods.ExecUntilAsync(backup.Name, "", [.. DeployFolder.Etcdutl("backup verify"), Key]);
        Assert.True(await pods.ProbeAsync(backup.Name, "9379/metrics"));
        await pods.DeleteAsync(backup.Name);
        await ExecAsync("etcdctl", "put", "greeting", "mistake");
        await DeleteMembersAsync();
        await pods.StartAsync(rescue);
        pods.PublishNames();
        await pods.LogsAsync(rescue.Name, "ready to proxy");
        await pods.ExecUntilAsync(rescue.Name, "", [.. DeployFolder.Etcdutl("backup restore"), Key]);

        // Neither a start in the old folder nor one in a mistyped folder fences the restored data.
        await UseFolderAsync("mistyped", 0);
        await pods.LogsAsync("etcd-0", "has data in /var/lib/etcd/data and /var/lib/etcd/restored");
        await pods.DeleteAsync("etcd-0");
        await UseFolderAsync("data", 0, 1, 2);
        await ReadyAsync(0, 1, 2);
        await DeleteMembersAsync();
        await UseFolderAsync("restored", 0, 1, 2);
        await pods.ExecUntilAsync("etcd-0", "can lose 1 more member", status);
        Assert.Equal("greeting\nhello\n", await pods.ExecUntilAsync("etcd-2", "", "etcdctl", "get", "greeting"));

        await pods.StartAsync(backup);
        await pods.ExecUntilAsync(backup.Name, "unexpected", "etcdutl", "backup", "list", "/var/lib/backup/etcd", Key);
        await pods.DeleteAsync(backup.Name);
        await pods.ExecUntilAsync(rescue.Name, "", [.. DeployFolder.Etcdutl("backup accept"), Key]);

        // Reverted values start no member of the old cluster.
        await DeleteMembersAsync();
        await UseFolderAsync("data", 0, 1, 2);
        await Task.WhenAll(repaired.Keys.Select(name => pods.LogsAsync(name, "data was superseded by /var/lib/etcd/restored")));

        // An operator can still return to it on purpose.
        await DeleteMembersAsync();
        await pods.ExecUntilAsync(rescue.Name, "", [.. DeployFolder.Etcdutl("recover"), "--data-dir=/var/lib/etcd/back"]);
        await UseFolderAsync("back", 0, 1, 2);
        Assert.Equal("greeting\nmistake\n", await pods.ExecUntilAsync("etcd-2", "", "etcdctl", "get", "greeting"));

        async Task UseFolderAsync(string name, params int[] ordinals)
        {
            set = await PodManifest.RenderAsync(_folder, "statefulset", $"dataFolder={name}");
            foreach (int ordinal in ordinals)
            {
                await pods.StartAsync(set.Pod(ordinal));
            }

            pods.PublishNames();
        }

        async Task DeleteMembersAsync()
        {
            foreach (string name in repaired.Keys)
            {
                await pods.DeleteAsync(name);
            }
        }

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
