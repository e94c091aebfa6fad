using System.Text.RegularExpressions;

namespace Quorate.Repository.Tests;

/// <summary>Checks the paths in and to the scripts of .ci. Many of them run only once a week, or at a release.</summary>
public sealed partial class ScriptTests
{
    private static readonly string[] s_folders = [".ci", ".github", "bench", "deploy", "docs", "samples", "src", "tests"];
    private static readonly string[] s_textExtensions = ["", ".cs", ".csproj", ".md", ".props", ".py", ".sh", ".targets", ".yml"];

    private static IEnumerable<string> Scripts => Checkout.Find(".ci", "*").Where(path =>
        path.EndsWith(".sh", StringComparison.Ordinal) || Checkout.Read(path).StartsWith("#!", StringComparison.Ordinal));

    [Fact]
    public void The_README_has_one_row_for_each_script() => Assert.Equal(Scripts,
        Row().Matches(Checkout.Read(".ci/README.md")).Select(row => $".ci/{row.Groups[1]}").Order(StringComparer.Ordinal));

    [Fact]
    public void Every_mentioned_script_exists()
    {
        IEnumerable<string> files = s_folders.SelectMany(folder => Checkout.Find(folder, "*"))
            .Concat(Directory.GetFiles(Checkout.Root).Select(path => Path.GetFileName(path)))
            .Where(path => s_textExtensions.Contains(Path.GetExtension(path)) && path != "CHANGELOG.md");
        AssertAllExist(files.SelectMany(file => Mention().Matches(Checkout.Read(file)).Select(path => (file, path.Value))));
    }

    [Fact]
    public void Every_path_that_a_script_derives_from_its_own_exists() => AssertAllExist(Scripts.SelectMany(script =>
        OwnFolder().Matches(Checkout.Read(script)).Select(match =>
        {
            // A path that ends by going up is meant to be the root of the checkout.
            string path = Path.GetDirectoryName(script) + match.Groups[1].Value;
            return (script, path.EndsWith("..", StringComparison.Ordinal) ? $"{path}/Quorate.slnx" : path);
        })));

    private static void AssertAllExist(IEnumerable<(string File, string Target)> references)
    {
        (string File, string Target)[] all = [.. references];
        Assert.NotEmpty(all);
        Assert.All(all, each => Assert.True(Path.Exists(Path.Combine(Checkout.Root, each.Target))));
    }

    [GeneratedRegex(@"^\| \[[^\]]+\]\(([^)]+)\) \|", RegexOptions.Multiline)]
    private static partial Regex Row();

    /// <summary>Matches a path up to its first variable or placeholder. What npm installs is not in the repository.</summary>
    [GeneratedRegex(@"\.ci(/(?!NAME|node_modules)[\w-]+(\.\w+)*)+")]
    private static partial Regex Mention();

    [GeneratedRegex("""dirname "\$\{BASH_SOURCE\[0\]\}"\)([\w./-]*)""")]
    private static partial Regex OwnFolder();
}
