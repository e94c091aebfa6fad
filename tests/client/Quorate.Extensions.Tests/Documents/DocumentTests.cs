using Quorate.Tests.Support.Documents;

namespace Quorate.Extensions.Tests.Documents;

public sealed class DocumentTests
{
    [Theory]
    [InlineData("README.md")]
    [InlineData("docs/dotnet/client.md")]
    [InlineData("docs/dotnet/configuration.md")]
    [InlineData("docs/dotnet/errors.md")]
    [InlineData("docs/dotnet/hosting.md")]
    [InlineData("docs/dotnet/locks.md")]
    [InlineData("docs/dotnet/testing.md")]
    [InlineData("docs/dotnet/tls.md")]
    [InlineData("docs/dotnet/watches.md")]
    [InlineData("docs/dotnet/migrating-from-dotnet-etcd.md")]
    [InlineData("src/client/Quorate.Client/README.md")]
    [InlineData("src/client/Quorate.Client.DependencyInjection/README.md")]
    [InlineData("src/client/Quorate.Client.OpenTelemetry/README.md")]
    [InlineData("src/client/Quorate.DistributedLock/README.md")]
    [InlineData("src/client/Quorate.Extensions.Configuration/README.md")]
    [InlineData("src/client/Quorate.Extensions.Hosting/README.md")]
    [InlineData("src/client/Quorate.Extensions.ServiceDiscovery/README.md")]
    [InlineData("src/server/Quorate.Server/README.md")]
    [InlineData("src/client/Quorate.Testing/README.md")]
    public async Task The_code_blocks_of_a_documentation_page_compile_and_run(string page)
    {
        foreach (string block in Document.BlocksOf(page))
        {
            await using EtcdTestCluster cluster = await EtcdTestCluster.StartAsync();
            await Document.RunAsync(block, cluster.Client);
        }
    }
}
