using Quorate.Tests.Support.Documents;

namespace Quorate.Orleans.Clustering.Tests;

public sealed class DocumentTests
{
    [Theory]
    [InlineData("src/client/Quorate.Orleans.Clustering/README.md")]
    [InlineData("docs/dotnet/orleans.md")]
    public async Task The_code_blocks_in_the_documentation_compile_and_run(string page)
    {
        foreach (string block in Document.BlocksOf(page))
        {
            await using EtcdTestCluster cluster = await EtcdTestCluster.StartAsync();
            await Document.RunAsync(block, cluster.Client, SiloPorts.Choose);
        }
    }
}
