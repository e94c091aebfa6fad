using System.Text.Json.Nodes;
using Quorate.EndToEnd.Tests.Clients.Kubernetes;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Deployments;

/// <summary>Creates containers from a StatefulSet, a Job or a Pod of the Helm chart, as Kubernetes would.</summary>
/// <param name="folder">Contains a subfolder for each Secret. This class adds a subfolder for each volume claim.</param>
internal sealed class PodManifest(JsonNode manifest, string folder)
{
    /// <summary>The Kubernetes namespace that deploy/kubernetes.md uses.</summary>
    public const string Namespace = "quorate";

    /// <summary>The ConfigMaps of the namespace, from which variables may take their values.</summary>
    public JsonNode? ConfigMaps { get; init; }

    public string Name => $"{manifest["metadata"]!["name"]}";

    public int Replicas => (int)manifest["spec"]!["replicas"]!;

    public JsonNode Template => manifest["spec"]!["template"] ?? manifest;

    public JsonNode PodSpec => Template["spec"]!;

    public JsonNode Container => PodSpec["containers"]!.AsArray().Single()!;

    /// <param name="values">The argument of Helm's --set.</param>
    public static async Task<PodManifest> RenderAsync(string folder, string template, string values = "")
    {
        string yaml = await Command.OutputAsync(ControlPlane.Find("helm"),
        [
            "--kubeconfig=/dev/null", "template", "etcd", DeployFolder.PathOf("helm/quorate"),
            $"--show-only=templates/{template}.yaml", $"--set=image=quorate,{values}",
        ]);
        string json = await Command.OutputAsync(ControlPlane.Find("kubectl"),
            ["--kubeconfig=/dev/null", "patch", "--local", "--type=merge", "--patch={}", "--output=json", "--filename=-"], yaml);
        return new PodManifest(JsonNode.Parse(json)!, folder);
    }

    /// <summary>Returns the port and path of a probe, such as "2381/livez".</summary>
    public string Probe(string kind)
    {
        JsonNode request = Container[$"{kind}Probe"]!["httpGet"]!;
        return $"{Named(Container["ports"], request["port"])!["containerPort"]}{request["path"]}";
    }

    /// <param name="ordinal">Null for a pod outside a StatefulSet.</param>
    public ContainerSpec Pod(int? ordinal = null)
    {
        string name = $"{Name}-{ordinal}".TrimEnd('-');
        string service = $"{manifest["spec"]!["serviceName"] ?? name}.{Namespace}.svc";
        Dictionary<string, string> variables = DeployFolder.ImageVariables();
        foreach (JsonNode? variable in Container["env"]!.AsArray())
        {
            variables[$"{variable!["name"]}"] = (string?)variable["valueFrom"]?["fieldRef"]?["fieldPath"] switch
            {
                null when variable["valueFrom"]?["configMapKeyRef"] is { } source => $"{ConfigMaps!.AsArray()
                    .Single(map => $"{map!["metadata"]!["name"]}" == $"{source["name"]}")!["data"]![$"{source["key"]}"]}",
                null => Expand(variable["value"], variables),
                "metadata.name" => name,
                "metadata.namespace" => Namespace,
                var other => throw new NotSupportedException($"the test does not know the field {other}"),
            };
        }

        // A reverse DNS lookup returns the first name in this list. The other names imitate the DNS search domains of a pod.
        string forClients = $"{Name}-client.{Namespace}.svc";
        return new ContainerSpec(name, [$"{name}.{service}.cluster.local", $"{name}.{service}", service, forClients],
            [.. Container["command"]!.AsArray().Select(word => Expand(word, variables))], variables,
            (Container["volumeMounts"]?.AsArray() ?? []).ToDictionary(mount => $"{mount!["mountPath"]}", mount =>
                $"{folder}/{SourceOf(Named(PodSpec["volumes"], mount!["name"])) ?? $"{mount["name"]}-{name}"}"));
    }

    private static JsonNode? SourceOf(JsonNode? volume) =>
        volume?["secret"]?["secretName"] ?? volume?["persistentVolumeClaim"]?["claimName"];

    private static JsonNode? Named(JsonNode? list, JsonNode? name) =>
        list?.AsArray().SingleOrDefault(each => $"{each!["name"]}" == $"{name}");

    private static string Expand(JsonNode? text, Dictionary<string, string> variables) => variables.Aggregate($"{text}",
        (expanded, variable) => expanded.Replace($"$({variable.Key})", variable.Value, StringComparison.Ordinal));
}
