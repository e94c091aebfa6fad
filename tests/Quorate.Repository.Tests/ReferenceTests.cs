using System.Text.RegularExpressions;

namespace Quorate.Repository.Tests;

/// <summary>Checks that the spec sections, links and class names cited in comments and documents exist.</summary>
public sealed partial class ReferenceTests
{
    [Fact]
    public void Every_cited_section_of_the_specification_exists()
    {
        ILookup<string, string> sections = Directory.EnumerateFiles(Path.Combine(Checkout.Root, "spec"), "0*.md")
            .SelectMany(path => Heading().Matches(File.ReadAllText(path))
                .Select(heading => (Path.GetFileName(path)[..2], heading.Groups[1].Value)))
            .ToLookup(section => section.Item1, section => section.Value);
        (string File, string Chapter, string Section)[] cited = [.. Checkout.Sources
            .SelectMany(file => Citation().Matches(file.Text)
            .SelectMany(citation => citation.Groups[2].Captures.Select(section =>
                (file.Path, citation.Groups[1].Value, section.Value.TrimEnd('.')))))];
        Assert.NotEmpty(cited);
        Assert.All(cited, citation => Assert.Contains(citation.Section, sections[citation.Chapter]));
    }

    [Fact]
    public void Every_class_mentioned_in_the_architecture_pages_exists()
    {
        string pages = string.Concat(Directory.GetFiles(Path.Combine(Checkout.Root, "docs/internals"), "*.md")
            .Append(Path.Combine(Checkout.Root, "docs/architecture.md")).Select(File.ReadAllText));
        string[] places = [.. Place().Matches(pages).Select(place => place.Groups[1].Value).Distinct()];
        Assert.NotEmpty(places);
        Assert.All(places, place => Assert.Contains(Checkout.Sources, file => place.EndsWith(".cs", StringComparison.Ordinal)
            ? file.Path.EndsWith("/" + place, StringComparison.Ordinal)
            : file.Path.Contains($"/Quorate.{place}.", StringComparison.Ordinal)
                || file.Path.Contains($"/Quorate.{place}/", StringComparison.Ordinal)));
    }

    [Fact]
    public void Every_link_between_documents_has_a_target()
    {
        string[] pages =
        [
            .. Directory.GetFiles(Checkout.Root, "*.md"),
            .. ((string[])[".ci", "bench", "docs", "deploy", "spec", "src", "tests"])
                .SelectMany(folder => Checkout.Find(folder, "*.md"))
                .Select(path => Path.Combine(Checkout.Root, path)),
        ];
        string[] broken = [.. pages.SelectMany(page => Link().Matches(File.ReadAllText(page))
            .Where(link => !HasTarget(page, link.Groups[1].Value, link.Groups[2].Value))
            .Select(link => $"{Path.GetRelativePath(Checkout.Root, page)}: {link.Value}"))];
        Assert.True(broken.Length == 0, string.Join('\n', broken));
    }

    /// <param name="path">The link's path, relative to the linking page; empty for a link within that page.</param>
    /// <param name="anchor">The anchor that GitHub generates for a heading; empty if the link has no anchor.</param>
    private static bool HasTarget(string page, string path, string anchor)
    {
        string target = path.Length == 0 ? page : Path.GetFullPath(Path.Combine(Path.GetDirectoryName(page)!, path));
        return anchor.Length == 0 ? Path.Exists(target) : File.Exists(target) && Title().Matches(File.ReadAllText(target))
            .Any(title => NoAnchor().Replace(title.Groups[1].Value.ToLowerInvariant(), "").Replace(' ', '-') == anchor);
    }

    [GeneratedRegex(@"^#+ (\d+(?:\.\d+)*)\.? ", RegexOptions.Multiline)]
    private static partial Regex Heading();

    /// <summary>
    /// Matches the path and anchor of a Markdown link within the repository, either inline or in a link definition.
    /// </summary>
    [GeneratedRegex(@"(?:\]\(|^\[\w+\]: )(?!\w+:)([^)\s#]*)#?([^)\s]*)", RegexOptions.Multiline)]
    private static partial Regex Link();

    [GeneratedRegex(@"^#+ (.+?)\s*$", RegexOptions.Multiline)]
    private static partial Regex Title();

    [GeneratedRegex(@"[^\w\- ]")]
    private static partial Regex NoAnchor();

    /// <summary>Matches the name of a class or folder, as in `Raft/RaftNode`, or of a file, as in `RaftNode.Steps.cs`.</summary>
    [GeneratedRegex(@"`([A-Z]\w+(?:/\w+)+|\w+(?:\.\w+)*\.cs)`")]
    private static partial Regex Place();

    [GeneratedRegex(@"spec (0\d)(?:[, ]*(?:and |to )?§([\d.]+))+")]
    private static partial Regex Citation();
}
