using System.Text.RegularExpressions;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients.Kubernetes;

/// <summary>Runs the manual's undo and restore under Kubernetes. The drills share a control plane, to save time.</summary>
[Interop]
public sealed class KubernetesDrillTests : IDisposable
{
    private const int Quota = 12_000_000;

    private const string Shop = """
        { apiVersion: v1, kind: Namespace, metadata: { name: shop } }
        ---
        apiVersion: apps/v1
        kind: StatefulSet
        metadata: { name: db, namespace: shop }
        spec:
          replicas: 3
          podManagementPolicy: Parallel
          persistentVolumeClaimRetentionPolicy: { whenDeleted: Delete }
          selector: { matchLabels: { app: db } }
          template:
            metadata: { labels: { app: db } }
            spec: { terminationGracePeriodSeconds: 0, containers: [ { name: db, image: db } ] }
          volumeClaimTemplates:
            - { metadata: { name: data }, spec: { accessModes: [ ReadWriteOnce ], resources: { requests: { storage: 1Gi } } } }
        """;

    private const string Orphan = """
        apiVersion: v1
        kind: ConfigMap
        metadata:
          name: orphan
          namespace: shop
          ownerReferences: [ { apiVersion: apps/v1, kind: StatefulSet, name: missing, uid: missing } ]
        """;

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-drill-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task Kubernetes_keeps_an_undone_namespace_and_schedules_a_pod_after_the_restore_of_a_busy_cluster()
    {
        await using TestCluster cluster = await TestCluster.StartAsync([Programs.Etcd, Programs.Etcd, Programs.Etcd],
            ManualShell.TokenFlag, "--unsafe-no-fsync", $"--quota-backend-bytes={Quota}");
        await using var client = new EtcdClient(new EtcdClientOptions
        {
            Endpoints = [cluster.Members[0].Host.ClientUrl],
            CallTimeout = TimeSpan.FromMinutes(1),
        });
        var shell = new ManualShell(cluster, _folder);
        await ControlPlane.WriteServiceAccountKeysAsync(_folder);
        await using ControlPlane plane =
            await ControlPlane.StartApiServerAsync(_folder, $"--etcd-servers={Ctl.EndpointsOf(cluster.Members)}");
        plane.StartControllers();
        await plane.AddNodesAsync(1);
        await UndoNamespaceAsync(plane, client, shell);
        await RestoreAsync(plane, client, shell, cluster);
    }

    private static async Task UndoNamespaceAsync(ControlPlane plane, EtcdClient client, ManualShell shell)
    {
        await plane.KubectlAsync("create --validate=false -f -", $"---\n{Shop}");
        await Eventually.HoldsAsync(async () => (await FieldsAsync(plane, "ownerReferences[0].uid")).Length == 6,
            () => plane.Output, seconds: 120);
        string[] objects = await FieldsAsync(plane, "uid");
        long good = await RevisionAsync(client);
        await plane.KubectlAsync("delete namespace shop");
        long bad = await RevisionAsync(client);
        Assert.Empty(await FieldsAsync(plane, "uid"));

        await plane.StopControllersAsync();
        string undo = ManualShell.Block("undo.md", "Under Kubernetes").Replace(
            "--revision 4100 --until-revision 4180", $"--revision {good} --until-revision {bad}", StringComparison.Ordinal);

        // The API server may renew its lease key after the plan is made, which gives exit code 1. The next plan leaves it out.
        await shell.RunAsync($"{undo} || {undo}");
        long[] revisions = [.. (await FieldsAsync(plane, "resourceVersion")).Select(long.Parse)];
        Assert.Distinct(revisions);
        Assert.Equal(revisions.Min(), revisions[0]);

        // The end of the orphan shows that the garbage collector has read the namespace.
        plane.StartControllers();
        await plane.KubectlAsync("create --validate=false -f -", Orphan);
        await plane.KubectlAsync("wait -n shop --for=delete configmap/orphan --timeout=2m");
        Assert.Equal(objects, await FieldsAsync(plane, "uid"));
        Assert.Empty(await FieldsAsync(plane, "deletionTimestamp"));
    }

    private async Task RestoreAsync(ControlPlane plane, EtcdClient client, ManualShell shell, TestCluster cluster)
    {
        string run = ManualShell.Block("backups.md", "Run a continuous backup");
        string[] objects = await FieldsAsync(plane, "uid");
        await using (RunningProgram backup = shell.Start($"{run} --save-interval=200ms"))
        {
            await backup.PrintedAsync("saved base snapshot");
            await WriteSeveralQuotasAsync(plane, client);
            await using var saved = new RunningBackup($"{_folder}/backups");
            await saved.HasAsync(await RevisionAsync(client));
            await backup.StopAsync();
        }

        await plane.StopControllersAsync();
        await shell.RunAsync(ManualShell.Block("backups.md", "Verify a backup"));
        string restore = ManualShell.Block("restore.md", "From a continuous backup");
        string For(ClusterMember member) => $"{restore} {ManualShell.RestoreFlags(member)} --data-dir {member.Name}-latest.etcd";
        string point = Regex.Match(await shell.RunAsync($"! {For(cluster.Members[0])} 2>&1"), @"--point history\S+").Value;
        await Task.WhenAll(cluster.Members.Select(member => shell.RunAsync($"{For(member)} {point}")));
        await Task.WhenAll(cluster.Members.Select(member => member.KillAsync()));
        cluster.Members.ForEach(member => shell.PutInPlace($"{member.Name}-latest.etcd", member));
        cluster.Members.ForEach(member => member.Restart());
        await cluster.HealthyAsync();
        await plane.ReadyAsync();
        plane.StartControllers();
        await plane.DeployAsync(1);
        await plane.HasPodsAsync(1);
        Assert.Equal(objects, await FieldsAsync(plane, "uid"));
        Assert.All(cluster.Members, member => Assert.DoesNotContain("NOSPACE", member.Program!.Output));
    }

    /// <summary>Compacts as the API server does, at the revision of the previous round, but by volume instead of time.</summary>
    private static async Task WriteSeveralQuotasAsync(ControlPlane plane, EtcdClient client)
    {
        const int Size = Quota / 40;
        await plane.KubectlAsync("create configmap busy");
        for (int round = 0; round < TestSize.Of(usual: 12, full: 40); round++)
        {
            long before = await RevisionAsync(client);
            foreach (char digit in "0123456789")
            {
                await plane.SendAsync(HttpMethod.Patch, "/api/v1/namespaces/default/configmaps/busy",
                    $$"""{ "data": { "value": "{{new string(digit, Size)}}" } }""");
            }

            await client.CompactAsync(before, isPhysical: true);
        }
    }

    private static async Task<long> RevisionAsync(EtcdClient client) => (await client.RangeAsync("any")).Revision;

    /// <summary>Returns a field of the metadata of the StatefulSet, its claims and its pods, where they have it.</summary>
    private static async Task<string[]> FieldsAsync(ControlPlane plane, string field) =>
        (await plane.KubectlAsync($"get -n shop statefulsets,pvc,pods -o jsonpath={{.items[*].metadata.{field}}}"))
        .Split(' ', StringSplitOptions.RemoveEmptyEntries);
}
