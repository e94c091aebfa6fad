using Quorate.EndToEnd.Tests.Clients.Kubernetes;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Deployments;

/// <summary>Tests the names of the Helm chart's objects when it is a dependency of another chart.</summary>
[Interop]
public sealed class ChartNameTests : IDisposable
{
    private readonly string _parent = Directory.CreateTempSubdirectory("quorate-chart-").FullName;

    public void Dispose() => Directory.Delete(_parent, recursive: true);

    /// <summary>Without a name, an existing release must keep all its names and selectors.</summary>
    [Theory]
    [InlineData("", "shop")]
    [InlineData("store", "store")]
    [InlineData("{{ .Release.Name }}-etcd", "shop-etcd")]
    public async Task A_dependency_gives_the_objects_of_a_release_with_its_name(string name, string release)
    {
        string chart = DeployFolder.PathOf("helm/quorate");
        await File.WriteAllTextAsync($"{_parent}/Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}");
        await File.WriteAllTextAsync($"{_parent}/values.yaml", $"quorate: {{fullnameOverride: '{name}'}}");
        Directory.CreateDirectory($"{_parent}/charts");

        // A parent that is called like its dependency gets these templates from "helm create", and they apply to both.
        await HelmAsync("create", $"{_parent}/quorate");
        Directory.CreateDirectory($"{_parent}/templates");
        File.Move($"{_parent}/quorate/templates/_helpers.tpl", $"{_parent}/templates/_helpers.tpl");
        await HelmAsync("package", chart, $"--destination={_parent}/charts");

        Assert.Equal(await RenderAsync(release, chart, ""), await RenderAsync("shop", _parent, "quorate."));
    }

    private static async Task<string[]> RenderAsync(string release, string chart, string prefix)
    {
        string[] values =
        [
            "image=quorate", "backup.enabled=true", "rescue.enabled=true", "monitoring.enabled=true",
            "monitoring.rules.alerts=job=\"etcd\"", "initialize=true",
        ];
        string yaml = await HelmAsync(["template", release, chart, .. values.Select(value => $"--set={prefix}{value}")]);
        return [.. yaml.Split('\n').Where(line => !line.StartsWith("# Source:", StringComparison.Ordinal))];
    }

    private static Task<string> HelmAsync(params string[] arguments) =>
        Command.OutputAsync(ControlPlane.Find("helm"), ["--kubeconfig=/dev/null", .. arguments]);
}
