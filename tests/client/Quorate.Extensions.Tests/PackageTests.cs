using Quorate.Client.Tests;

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
    public void The_public_API_matches_the_checked_in_file(string project, Type type) =>
        PublicApi.IsUnchanged(project, type);
}
