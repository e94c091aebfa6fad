namespace Quorate.Client.Tests;

/// <summary>Additions to the public API show in a diff. Package validation checks that nothing released is removed.</summary>
public sealed class PublicApiTests
{
    [Theory]
    [InlineData("Quorate.Client", typeof(EtcdClient))]
    [InlineData("Quorate.Client.DependencyInjection", typeof(DependencyInjection.EtcdClientServices))]
    [InlineData("Quorate.Client.OpenTelemetry", typeof(OpenTelemetry.EtcdInstrumentation))]
    public void The_public_API_matches_its_listing(string project, Type type) => PublicApi.IsUnchanged(project, type);
}
