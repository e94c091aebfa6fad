using Quorate.EndToEnd.Tests.Clients.Kubernetes;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Deployments;

/// <summary>Tests the names of the Helm chart's objects when it is a dependency of another chart.</summary>
[Interop]
public sealed class ChartNameTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-chart-").FullName;

    private static string Chart => DeployFolder.PathOf("helm/quorate");

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    /// <summary>Where the parent leaves the release's name free, an existing cluster must keep its names and selectors.</summary>
    [Theory]
    [InlineData("shop", false, "", "shop")]
    [InlineData("live", true, "", "live")]
    [InlineData("shop", true, "", "shop-quorate")]
    [InlineData("my-shop", true, "", "my-shop-quorate")]
    [InlineData("shop", true, "shop", "shop")]
    [InlineData("shop", false, "{{ .Release.Name }}-etcd", "shop-etcd")]
    public async Task A_dependency_gives_the_objects_of_a_release_with_its_name(string release, bool isApplication, string name,
        string expected)
    {
        string parent = await CreateParentAsync(_folder, isApplication);
        await File.AppendAllTextAsync($"{parent}/values.yaml", $"\nquorate: {{fullnameOverride: '{name}'}}");

        Assert.Equal(await RenderAsync(expected, Chart, ""), await RenderAsync(release, parent, "quorate."));
    }

    /// <summary>Creates the chart "shop", which depends on ours, and returns its folder.</summary>
    /// <param name="isApplication">Whether it has the templates of "helm create", or none.</param>
    internal static async Task<string> CreateParentAsync(string folder, bool isApplication)
    {
        string parent = $"{Directory.CreateDirectory(folder).FullName}/shop";
        await HelmAsync("create", parent);
        if (!isApplication)
        {
            Directory.Delete($"{parent}/templates", recursive: true);
        }

        await HelmAsync("package", Chart, $"--destination={parent}/charts");
        return parent;
    }

    /// <summary>Returns the objects of our chart.</summary>
    private static async Task<string[]> RenderAsync(string release, string chart, string prefix)
    {
        string[] values =
        [
            "image=quorate", "backup.enabled=true", "rescue.enabled=true", "monitoring.enabled=true",
            "monitoring.rules.alerts=job=\"etcd\"",
        ];
        string yaml = await HelmAsync(["template", release, chart, .. values.Select(value => $"--set={prefix}{value}")]);
        return [.. yaml.Split("# Source: ").Select(part => part.Split("quorate/templates/", 2)).Where(part => part.Length == 2)
            .Select(part => part[1].TrimEnd('-', '\n'))];
    }

    private static Task<string> HelmAsync(params string[] arguments) =>
        Command.OutputAsync(ControlPlane.Find("helm"), ["--kubeconfig=/dev/null", .. arguments]);
}
