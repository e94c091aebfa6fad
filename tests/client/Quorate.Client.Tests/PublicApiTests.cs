namespace Quorate.Client.Tests;

/// <summary>The public API is listed in PublicApi.txt, so that every change shows in a diff.</summary>
public sealed class PublicApiTests
{
    [Theory]
    [InlineData("Quorate.Client", typeof(EtcdClient))]
    [InlineData("Quorate.Client.DependencyInjection", typeof(DependencyInjection.EtcdClientServices))]
    [InlineData("Quorate.Client.OpenTelemetry", typeof(OpenTelemetry.EtcdInstrumentation))]
    public void The_public_API_of_each_client_package_matches_its_checked_in_API_listing(string project, Type type) =>
        PublicApi.IsUnchanged(project, type);
}
