using System.Text.Json.Nodes;
using Quorate.EndToEnd.Tests.Clients.Kubernetes;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Deployments;

/// <summary>Tests the value "initialize" of the Helm chart.</summary>
[Interop]
public sealed class ChartInitializeTests : IDisposable
{
    private static readonly string[] s_members = ["etcd-0", "etcd-1", "etcd-2"];

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-initialize-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("--set=initialize=true", true)]
    [InlineData("--set=initialize=null", false)]
    [InlineData("--set=replicas=3", false)]
    [InlineData("--set=initialize=true,replicas=0", false)]
    [InlineData("--set=initialize=true --is-upgrade", false)]
    public async Task Helm_template_gives_a_Job_only_for_an_installation_that_asks_for_it_and_no_hooks(string flags, bool hasJob)
    {
        string yaml = await Command.OutputAsync(ControlPlane.Find("helm"),
            ["--kubeconfig=/dev/null", "template", DeployFolder.PathOf("helm/quorate"), "--set=image=a", .. flags.Split(' ')]);

        Assert.Equal(hasJob, yaml.Contains("kind: Job", StringComparison.Ordinal));
        Assert.DoesNotContain("helm.sh/hook", yaml);
    }

    /// <summary>Argo CD would run a renamed Job again, and could not change one that keeps its name.</summary>
    [Theory]
    [InlineData("quotaBytes=1,dataFolder=restored,backup.enabled=true,resources.limits.memory=2Gi", true)]
    [InlineData("image=newer", false)]
    [InlineData("replicas=5", false)]
    public async Task The_Job_keeps_its_name_as_long_as_its_settings(string values, bool isSame) =>
        Assert.Equal(isSame, (await RenderJobAsync("")).Name == (await RenderJobAsync(values)).Name);

    [Fact]
    public async Task Without_TLS_the_Job_initializes_the_cluster_and_a_second_run_keeps_it()
    {
        await using Containers pods = await Containers.CreateAsync(_folder);
        PodManifest set = await PodManifest.RenderAsync(_folder, "statefulset", "tls.enabled=false,replicas=1");
        ContainerSpec job = (await RenderJobAsync("tls.enabled=false,replicas=1")).Pod();
        await pods.StartAsync(set.Pod(0));
        pods.PublishNames();

        Assert.Contains("initialized; its voters are etcd-0", await pods.RunAsync(job));
        Assert.Contains("already exists", await pods.RunAsync(job));
    }

    /// <summary>Helm installs a parent chart on an API server. The test is the kubelet, and runs what Helm has stored.</summary>
    [Fact]
    public async Task Of_all_that_Helm_does_with_a_parent_chart_only_the_installation_creates_a_cluster()
    {
        await ControlPlane.WriteServiceAccountKeysAsync(_folder);
        await using TestCluster store = await TestCluster.StartAsync([Programs.Etcd], "--unsafe-no-fsync");
        await using ControlPlane plane =
            await ControlPlane.StartApiServerAsync(_folder, $"--etcd-servers={store.Members[0].Host.ClientUrl}");
        await using Containers pods = await Containers.CreateAsync(_folder);
        string parent = await WriteParentAsync();
        Directory.CreateDirectory($"{_folder}/etcd-secret");
        await Command.OutputAsync(Programs.Etcdctl, ["cluster", "secret", "new", $"{_folder}/etcd-secret/cluster.secret"]);
        await RunAsync("kubectl", "create", "namespace", PodManifest.Namespace);
        await RunAsync("kubectl", "label", "namespace", PodManifest.Namespace, "pod-security.kubernetes.io/warn=restricted");

        // The Job begins before the members exist.
        await RunAsync("helm", "install", "shop", parent);
        Task<string> first = pods.RunAsync((await FindJobAsync())!);
        await StartMembersAsync();
        Assert.Contains("initialized; its voters are etcd-0, etcd-1, etcd-2", await first);

        // All volumes are lost.
        foreach (string name in s_members)
        {
            await pods.DeleteAsync(name);
            Directory.Delete($"{_folder}/data-{name}", recursive: true);
        }

        await StartMembersAsync();
        await RunAsync("helm", "upgrade", "shop", parent, "--set=quorate.image=newer");
        Assert.Null(await FindJobAsync());
        await RollBackAsync("--no-hooks");

        // In these cases, only the hook of the rollback or of the uninstallation has withdrawn the permission.
        await ReinstallAsync();
        await RunAsync("helm", "upgrade", "shop", parent, "--set=quorate.initialize=false");
        await RollBackAsync();
        await ReinstallAsync();
        await RunAsync("helm", "uninstall", "shop", "--keep-history");
        await RollBackAsync("--no-hooks");

        // The members could have formed a cluster all that time.
        await ReinstallAsync();
        Assert.Contains("initialized; its voters are", await pods.RunAsync((await FindJobAsync())!));

        async Task RollBackAsync(params string[] flags)
        {
            await RunAsync("helm", ["rollback", "shop", "1", .. flags]);
            Assert.Contains("Usage:", await pods.RunAsync((await FindJobAsync())!));
        }

        async Task ReinstallAsync()
        {
            await RunAsync("helm", "uninstall", "shop");
            await RunAsync("helm", "install", "shop", parent);
        }

        async Task StartMembersAsync()
        {
            var set = new PodManifest(await GetAsync("statefulset/etcd"), _folder);
            for (int ordinal = 0; ordinal < set.Replicas; ordinal++)
            {
                await pods.StartAsync(set.Pod(ordinal));
            }

            pods.PublishNames();
        }

        async Task<ContainerSpec?> FindJobAsync() => (await GetAsync("jobs"))["items"]!.AsArray().SingleOrDefault() is { } job
            ? new PodManifest(job, _folder) { ConfigMaps = (await GetAsync("configmaps"))["items"] }.Pod() : null;

        async Task<JsonNode> GetAsync(string what) => JsonNode.Parse(await RunAsync("kubectl", "get", what, "--output=json"))!;

        async Task<string> RunAsync(string program, params string[] words)
        {
            Command command = await Command.RunAsync(ControlPlane.Find(program),
                [plane.AccessFlag, $"--namespace={PodManifest.Namespace}", .. words],
                environment: new Dictionary<string, string> { ["KUBECACHEDIR"] = $"{_folder}/cache" });
            Assert.True(command.ExitCode == 0, command.Error);
            Assert.DoesNotContain("PodSecurity", command.Error);
            return command.Output;
        }
    }

    private Task<PodManifest> RenderJobAsync(string values) =>
        PodManifest.RenderAsync(_folder, "initialize", $"initialize=true,{values}");

    private async Task<string> WriteParentAsync()
    {
        string parent = Directory.CreateDirectory($"{_folder}/shop").FullName;
        await File.WriteAllTextAsync($"{parent}/Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}");
        await File.WriteAllTextAsync($"{parent}/values.yaml", "quorate: {image: a, fullnameOverride: etcd, initialize: true}");
        await Command.OutputAsync(ControlPlane.Find("helm"),
            ["--kubeconfig=/dev/null", "package", DeployFolder.PathOf("helm/quorate"), $"--destination={parent}/charts"]);
        return parent;
    }
}
