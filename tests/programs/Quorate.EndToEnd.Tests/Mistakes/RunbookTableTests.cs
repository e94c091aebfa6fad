namespace Quorate.EndToEnd.Tests.Mistakes;

public sealed class RunbookTableTests
{
    [Fact]
    public void Each_mistake_in_the_runbook_has_a_test()
    {
        string folder = Path.Combine(PublicApi.Repository(), "tests/programs/Quorate.EndToEnd.Tests/Mistakes");
        string tests = string.Concat(Directory.GetFiles(folder, "*Tests.cs").Select(File.ReadAllText));

        Assert.NotEmpty(Mistake.Rows());
        Assert.All(Mistake.Rows(), row => Assert.True(tests.Contains($"\"{row[0]}\"", StringComparison.Ordinal), row[0]));
    }
}
