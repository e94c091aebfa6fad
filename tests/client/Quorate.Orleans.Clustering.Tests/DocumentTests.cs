using Quorate.Extensions.Tests.Documents;

namespace Quorate.Orleans.Clustering.Tests;

public sealed class DocumentTests
{
    [Theory]
    [InlineData("src/client/Quorate.Orleans.Clustering/README.md")]
    [InlineData("docs/dotnet/orleans.md")]
    public Task The_code_blocks_in_the_documentation_compile_and_run(string page) => Document.RunAsync(page, SiloPorts.Choose);
}
