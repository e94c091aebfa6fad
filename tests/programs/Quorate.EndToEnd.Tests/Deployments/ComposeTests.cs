using System.Text.Json;
using System.Text.Json.Nodes;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Deployments;

/// <summary>Tests the Compose files, and the commands that deploy/README.md gives for them.</summary>
[Interop]
public sealed class ComposeTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-compose-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("compose.yaml", "Status: false")]
    [InlineData("compose.secure.yaml", "Status: true")]
    public async Task The_Docker_Compose_services_form_a_cluster_that_survives_a_change_of_all_IP_addresses(string file,
        string authentication)
    {
        JsonObject services = await ReadServicesAsync(file);
        await using Containers containers = await Containers.CreateAsync(_folder);
        if (services["admin"] is { } admin)
        {
            services.Remove("admin");
            admin["command"] = new JsonArray("cluster", "secret", "new");
            await containers.StartAsync(SpecOf("admin", admin));
            await containers.LogsAsync("admin", "Created");
        }

        Assert.Equal(3, services.Count);
        await UpAsync();
        await containers.ExecUntilAsync("etcd1", "", DeployFolder.Etcdctl("docker", "cluster init"));
        await HealthyAsync();
        await containers.ExecUntilAsync("etcd2", "OK", "etcdctl", "put", "greeting", "hello");
        await containers.ExecUntilAsync("etcd2", authentication, "etcdctl", "auth", "status");

        foreach ((string name, _) in services)
        {
            await containers.DeleteAsync(name);
        }

        await UpAsync();
        await HealthyAsync();
        await containers.ExecUntilAsync("etcd1", "can lose 1 more member", DeployFolder.Etcdctl("docker", "member status"));
        await containers.ExecUntilAsync("etcd3", "hello", "etcdctl", "get", "greeting");

        async Task UpAsync()
        {
            foreach ((string name, JsonNode? service) in services)
            {
                await containers.StartAsync(SpecOf(name, service!));
            }

            foreach ((string name, _) in services)
            {
                await containers.LogsAsync(name, "waiting for");
            }

            containers.PublishNames();
        }

        // Skip the first word of each health check, which is Compose's "CMD" marker.
        Task HealthyAsync() => Task.WhenAll(services.Select(service =>
            containers.ExecUntilAsync(service.Key, "", Words(service.Value!["healthcheck"]!["test"])[1..])));
    }

    /// <summary>Runs Docker Compose to validate the file and resolve its YAML anchors, which needs no container engine.</summary>
    private static async Task<JsonObject> ReadServicesAsync(string file)
    {
        Needs.Require(File.Exists("/usr/bin/docker-compose"), "docker-compose is not installed");
        string yaml = await Command.OutputAsync("/usr/bin/docker-compose",
            ["--file", DeployFolder.PathOf(file), "--profile", "admin", "config"]);
        string json = await Command.OutputAsync("/usr/bin/python3",
            ["-c", "import json, sys, yaml; json.dump(yaml.safe_load(sys.stdin), sys.stdout)"], yaml);
        return JsonNode.Parse(json)!["services"]!.AsObject();
    }

    private static string[] Words(JsonNode? list) => list.Deserialize<string[]>()!;

    private ContainerSpec SpecOf(string name, JsonNode service)
    {
        Dictionary<string, string> variables = DeployFolder.ImageVariables();
        foreach ((string variable, JsonNode? value) in service["environment"]!.AsObject())
        {
            variables[variable] = $"{value}";
        }

        return new ContainerSpec(name, [name], [.. Words(service["entrypoint"]), .. Words(service["command"])], variables,
            Words(service["volumes"]).Select(volume => volume.Split(':'))
                .ToDictionary(parts => parts[1], parts => $"{_folder}/{parts[0]}"));
    }
}
