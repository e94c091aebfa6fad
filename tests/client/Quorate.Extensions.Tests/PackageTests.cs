using System.Text.Json;

namespace Quorate.Extensions.Tests;

/// <summary>The public API of each package is stored in a file, so that reviews show every change.</summary>
public sealed class PackageTests
{
    [Theory]
    [InlineData("Quorate.DistributedLock", typeof(DistributedLock.EtcdDistributedSynchronizationProvider))]
    [InlineData("Quorate.Extensions.Configuration", typeof(Configuration.EtcdConfigurationSource))]
    [InlineData("Quorate.Extensions.Hosting", typeof(Hosting.LeaderElectedOptions))]
    [InlineData("Quorate.Extensions.ServiceDiscovery",
        typeof(Microsoft.Extensions.DependencyInjection.EtcdServiceDiscoveryExtensions))]
    [InlineData("Quorate.Testing", typeof(EtcdTestCluster))]
    public void The_public_API_of_each_package_matches_its_checked_in_API_listing(string project, Type type) =>
        PublicApi.IsUnchanged(project, type);

    /// <summary>This test project references all packages, so its dependency list includes all of their dependencies.</summary>
    [Fact]
    public void No_package_depends_on_a_dotnet_library_that_is_newer_than_the_dotnet_runtime()
    {
        using var list = JsonDocument.Parse(File.ReadAllText(Path.ChangeExtension(GetType().Assembly.Location, "deps.json")));
        Assert.DoesNotContain(list.RootElement.GetProperty("libraries").EnumerateObject().Select(each => each.Name.Split('/')),
            library => library[0].Split('.') is ["System", ..] or ["Microsoft", "Extensions", ..]
                && Version.Parse(library[1].Split('-')[0]).Major > Environment.Version.Major);
    }
}
