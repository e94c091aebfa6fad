using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Text.Json;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients.Kubernetes;

/// <summary>
/// A Kubernetes control plane without kubelets: the API server, the controllers and the scheduler. Pods are created and
/// bound to nodes, but never run. QUORATE_KUBERNETES names the folder with the Kubernetes binaries.
/// </summary>
internal sealed class ControlPlane : IAsyncDisposable
{
    private readonly List<RunningProgram> _programs = [];
    private readonly HttpClient _http;
    private string[] _serverFlags = [];

    private ControlPlane(string address) => _http = new HttpClient(new SocketsHttpHandler
    {
        SslOptions = { RemoteCertificateValidationCallback = (_, _, _, _) => true },
    })
    {
        BaseAddress = new Uri($"https://{address}:6443"),
        DefaultRequestHeaders = { Authorization = new AuthenticationHeaderValue("Bearer", "secret") },
    };

    /// <summary>The Kubernetes version to pass to kubeadm, which would otherwise look up the latest version online.</summary>
    public const string Version = "1.34.0";

    /// <summary>The flag that connects kubectl and the other programs to the API server.</summary>
    public string AccessFlag { get; private init; } = "";

    public string Output =>
        string.Join("\n\n", _programs.Select(program => program.Output[^Math.Min(program.Output.Length, 3000)..]));

    private string CacheFolder { get; init; } = "";

    public static string Find(string program)
    {
        string? folder = Environment.GetEnvironmentVariable("QUORATE_KUBERNETES");
        Needs.Require(!string.IsNullOrEmpty(folder), "QUORATE_KUBERNETES does not name a folder with Kubernetes' programs");
        return Path.Combine(folder!, program);
    }

    /// <param name="folder">Contains the <c>pki</c> folder that kubeadm wrote.</param>
    public static async Task<ControlPlane> StartAsync(string folder, string endpoints)
    {
        ControlPlane plane = await StartApiServerAsync(folder, $"--etcd-servers={endpoints}",
            $"--etcd-cafile={folder}/pki/etcd/ca.crt", $"--etcd-certfile={folder}/pki/apiserver-etcd-client.crt",
            $"--etcd-keyfile={folder}/pki/apiserver-etcd-client.key");
        plane.StartControllers();
        return plane;
    }

    /// <summary>Writes the keys that <see cref="StartApiServerAsync"/> needs.</summary>
    public static async Task WriteServiceAccountKeysAsync(string folder)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        Directory.CreateDirectory($"{folder}/pki");
        await File.WriteAllTextAsync($"{folder}/pki/sa.key", key.ExportECPrivateKeyPem());
        await File.WriteAllTextAsync($"{folder}/pki/sa.pub", key.ExportSubjectPublicKeyInfoPem());
    }

    /// <summary>Starts the API server alone.</summary>
    /// <param name="folder">Contains <c>pki/sa.key</c> and <c>pki/sa.pub</c>, the keys for service accounts.</param>
    /// <param name="storeFlags">The flags that connect the API server to etcd.</param>
    public static async Task<ControlPlane> StartApiServerAsync(string folder, params string[] storeFlags)
    {
        string address = Host.Loopback().Address, keys = $"{folder}/pki", tokens = $"{folder}/tokens";
        string access = $"{folder}/access";
        await File.WriteAllTextAsync(tokens, "secret,test,1\n");
        await File.WriteAllTextAsync(access, $$"""
            apiVersion: v1
            kind: Config
            clusters: [ { name: c, cluster: { server: "https://{{address}}:6443", insecure-skip-tls-verify: true } } ]
            users: [ { name: u, user: { token: secret } } ]
            contexts: [ { name: c, context: { cluster: c, user: u } } ]
            current-context: c
            """);
        var plane = new ControlPlane(address) { AccessFlag = $"--kubeconfig={access}", CacheFolder = $"{folder}/cache" };
        plane._serverFlags =
        [
            .. storeFlags,
            $"--bind-address={address}", "--advertise-address=192.168.10.109", "--secure-port=6443",
            $"--cert-dir={folder}/server",
            "--service-cluster-ip-range=10.96.0.0/16", "--service-account-issuer=https://kubernetes.default.svc",
            $"--service-account-key-file={keys}/sa.pub", $"--service-account-signing-key-file={keys}/sa.key",
            $"--token-auth-file={tokens}", "--authorization-mode=AlwaysAllow",
            "--disable-admission-plugins=ServiceAccount,TaintNodesByCondition",
        ];
        plane.Start("kube-apiserver", plane._serverFlags);
        await plane.ReadyAsync();
        return plane;
    }

    public Task ReadyAsync() => UntilAsync(() => IsAsync("/readyz"), seconds: 120);

    /// <summary>Starts all programs again, with other etcd endpoints.</summary>
    public async Task MoveToAsync(string endpoints)
    {
        const string Servers = "--etcd-servers=";
        await EndProgramsAsync();
        Start("kube-apiserver",
            [.. _serverFlags.Select(flag => flag.StartsWith(Servers, StringComparison.Ordinal) ? Servers + endpoints : flag)]);
        await ReadyAsync();
        StartControllers();
    }

    /// <summary>Starts the controller manager and the scheduler. The API server must be ready.</summary>
    public void StartControllers()
    {
        string[] common = [AccessFlag, "--leader-elect=false", "--kube-api-qps=1000", "--kube-api-burst=2000", "--secure-port=0"];
        Start("kube-controller-manager",
            [.. common, "--controllers=deployment,replicaset,statefulset,pvc-protection,garbagecollector,namespace"]);
        Start("kube-scheduler", common);
    }

    /// <param name="words">The arguments, separated by spaces.</param>
    public Task<string> KubectlAsync(string words, string input = "") =>
        Command.OutputAsync(Find("kubectl"), [AccessFlag, $"--cache-dir={CacheFolder}", .. words.Split(' ')], input);

    /// <summary>
    /// Stops all Kubernetes components except the API server, as recommended before restoring etcd. Otherwise, controllers would
    /// create and delete pods based on their stale caches.
    /// </summary>
    public Task StopControllersAsync() => Task.WhenAll(_programs.Skip(1).Select(program => program.KillAsync()));

    /// <summary>Registers nodes with enough capacity for all pods.</summary>
    public async Task AddNodesAsync(int count)
    {
        for (int node = 0; node < count; node++)
        {
            const string Room = """{"cpu":"1000","memory":"1000Gi","pods":"10000"}""";
            await SendAsync(HttpMethod.Post, "/api/v1/nodes", $$"""
                {
                  "apiVersion": "v1", "kind": "Node", "metadata": { "name": "node-{{node}}" },
                  "status": { "capacity": {{Room}}, "allocatable": {{Room}}, "conditions": [{ "type": "Ready", "status": "True" }] }
                }
                """);
        }
    }

    public Task DeployAsync(int pods) => SendAsync(HttpMethod.Post, "/apis/apps/v1/namespaces/default/deployments", $$"""
        {
          "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "web" },
          "spec": {
            "replicas": {{pods}}, "selector": { "matchLabels": { "app": "web" } },
            "template": {
              "metadata": { "labels": { "app": "web" } },
              "spec": { "terminationGracePeriodSeconds": 0, "containers": [{ "name": "web", "image": "web" }] }
            }
          }
        }
        """);

    public Task ScaleAsync(int pods) => SendAsync(HttpMethod.Patch, "/apis/apps/v1/namespaces/default/deployments/web/scale",
        $$"""{ "spec": { "replicas": {{pods}} } }""");

    /// <summary>Waits until exactly this many pods exist and each is bound to a node.</summary>
    public Task HasPodsAsync(int count) => UntilAsync(async () =>
    {
        try
        {
            (string Name, bool IsBound)[] pods = await PodsAsync("?resourceVersion=0");
            return pods.Length == count && pods.All(pod => pod.IsBound);
        }
        catch (HttpRequestException)
        {
            // The API server rejects requests while it is filling its watch cache.
            return false;
        }
    }, seconds: 180);

    /// <summary>Returns the names of the pods in order, and whether each is bound to a node.</summary>
    /// <param name="query">
    /// With resourceVersion=0 the API server answers from its watch cache, even if the cache is stale.
    /// </param>
    public async Task<(string Name, bool IsBound)[]> PodsAsync(string query)
    {
        using JsonDocument list = JsonDocument.Parse(
            await _http.GetStringAsync(new Uri($"/api/v1/namespaces/default/pods{query}", UriKind.Relative)));
        return [.. list.RootElement.GetProperty("items").EnumerateArray().Select(pod => (
            pod.GetProperty("metadata").GetProperty("name").GetString()!,
            pod.GetProperty("spec").TryGetProperty("nodeName", out _))).Order()];
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await EndProgramsAsync();
    }

    private async Task EndProgramsAsync()
    {
        foreach (RunningProgram program in Enumerable.Reverse(_programs))
        {
            await program.DisposeAsync();
        }

        _programs.Clear();
    }

    private void Start(string program, params string[] flags) => _programs.Add(RunningProgram.Start(Find(program), flags));

    private async Task<bool> IsAsync(string path)
    {
        try
        {
            using HttpResponseMessage answer = await _http.GetAsync(new Uri(path, UriKind.Relative));
            return answer.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }

    /// <summary>Sends a write, and retries if it fails, for example during a leader election.</summary>
    public Task SendAsync(HttpMethod method, string path, string body) => UntilAsync(async () =>
    {
        using var request = new HttpRequestMessage(method, path)
        {
            Content = new StringContent(body, new MediaTypeHeaderValue(
                method == HttpMethod.Patch ? "application/merge-patch+json" : "application/json")),
        };
        using HttpResponseMessage answer = await _http.SendAsync(request);
        return answer.IsSuccessStatusCode || answer.StatusCode == System.Net.HttpStatusCode.Conflict;
    }, seconds: 60);

    private Task UntilAsync(Func<Task<bool>> condition, int seconds) => Eventually.HoldsAsync(condition, () => Output, seconds);
}
