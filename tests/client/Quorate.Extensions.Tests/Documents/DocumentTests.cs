namespace Quorate.Extensions.Tests.Documents;

public sealed class DocumentTests
{
    [Theory]
    [InlineData("README.md")]
    [InlineData("docs/client.md")]
    [InlineData("docs/client-configuration.md")]
    [InlineData("docs/client-errors.md")]
    [InlineData("docs/client-hosting.md")]
    [InlineData("docs/client-locks.md")]
    [InlineData("docs/client-testing.md")]
    [InlineData("docs/client-tls.md")]
    [InlineData("docs/client-watches.md")]
    [InlineData("docs/migrating-from-dotnet-etcd.md")]
    [InlineData("src/client/Quorate.Client/README.md")]
    [InlineData("src/client/Quorate.Client.DependencyInjection/README.md")]
    [InlineData("src/client/Quorate.Client.OpenTelemetry/README.md")]
    [InlineData("src/client/Quorate.DistributedLock/README.md")]
    [InlineData("src/client/Quorate.Extensions.Configuration/README.md")]
    [InlineData("src/client/Quorate.Extensions.Hosting/README.md")]
    [InlineData("src/client/Quorate.Extensions.ServiceDiscovery/README.md")]
    [InlineData("src/server/Quorate.Server/README.md")]
    [InlineData("src/client/Quorate.Testing/README.md")]
    public Task The_code_blocks_of_a_documentation_page_compile_and_run(string page) => Document.RunAsync(page);
}
