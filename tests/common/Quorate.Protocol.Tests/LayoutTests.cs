using System.Text.RegularExpressions;

namespace Quorate.Protocol.Tests;

/// <summary>
/// The source can be read from the top: no cycles between folders, no overlong files or lines, and every citation and link has a target.
/// </summary>
public sealed partial class LayoutTests
{
    private const int MaxLine = 130;
    private const int MaxLines = 500;

    private static readonly string s_root = FindRoot();

    private static readonly Dictionary<string, string> s_files = Directory
        .EnumerateFiles(Path.Combine(s_root, "src"), "*.cs", SearchOption.AllDirectories)
        .Select(path => Path.GetRelativePath(Path.Combine(s_root, "src"), path).Replace('\\', '/'))
        .Where(path => !path.Contains("/obj/", StringComparison.Ordinal) && !path.Contains("/bin/", StringComparison.Ordinal))
        .ToDictionary(path => path, path => File.ReadAllText(Path.Combine(s_root, "src", path)));

    [Fact]
    public void Files_and_lines_are_short() => Assert.Empty(s_files.SelectMany(file =>
    {
        int length = file.Value.Count(each => each == '\n');

        // A text that users see is not broken.
        IEnumerable<string> wide = RawText().Replace(file.Value, "\"\n\"").Split('\n').Where(line => line.Length > MaxLine && !line.Contains('"', StringComparison.Ordinal))
            .Select(line => $"{file.Key}: {line.Trim()}");
        return length > MaxLines ? wide.Append($"{file.Key} has {length} lines") : wide;
    }));

    [Fact]
    public void Folders_of_a_project_form_no_cycle()
    {
        (string Project, string Folder, string Text)[] files = [.. s_files.Select(file => (file.Key.Split('/'), file.Value))
            .Where(file => file.Item1.Length > 2).Select(file => (file.Item1[0], file.Item1[1], NoCode().Replace(file.Value, "")))];
        var cycles = new List<string>();
        foreach (var project in files.GroupBy(file => file.Project))
        {
            ILookup<string, string> places = project.SelectMany(file => Declaration().Matches(file.Text)
                .Select(type => (Name: type.Groups[1].Value, file.Folder))).Distinct().ToLookup(type => type.Name, type => type.Folder);
            HashSet<(string From, string To)> uses = [.. project.SelectMany(file => Name().Matches(file.Text)
                .Select(name => places[name.Value].ToArray()).Where(owners => owners.Length == 1 && owners[0] != file.Folder)
                .Select(owners => (file.Folder, owners[0])))];

            // A folder that uses no other one is in no cycle. Without it, the same may hold for its users.
            while (uses.RemoveWhere(use => uses.All(other => other.From != use.To)) > 0)
            {
            }

            cycles.AddRange(uses.Select(use => $"{project.Key}: {use.From} uses {use.To}"));
        }

        Assert.Empty(cycles);
    }

    [Fact]
    public void Every_section_that_is_cited_exists()
    {
        ILookup<string, string> sections = Directory.EnumerateFiles(Path.Combine(s_root, "spec"), "0*.md")
            .SelectMany(path => Heading().Matches(File.ReadAllText(path))
                .Select(heading => (Path.GetFileName(path)[..2], heading.Groups[1].Value)))
            .ToLookup(section => section.Item1, section => section.Value);
        (string File, string Chapter, string Section)[] cited = [.. s_files.SelectMany(file => Citation().Matches(file.Value)
            .SelectMany(citation => citation.Groups[2].Captures.Select(section =>
                (file.Key, citation.Groups[1].Value, section.Value.TrimEnd('.')))))];
        Assert.NotEmpty(cited);
        Assert.All(cited, citation => Assert.Contains(citation.Section, sections[citation.Chapter]));
    }

    [Fact]
    public void Every_class_that_the_architecture_names_exists()
    {
        string page = File.ReadAllText(Path.Combine(s_root, "docs/architecture.md"));
        string[] places = [.. Place().Matches(page).Select(place => place.Groups[1].Value).Distinct()];
        Assert.NotEmpty(places);
        Assert.All(places, place => Assert.Contains(s_files.Keys, file => place.EndsWith(".cs", StringComparison.Ordinal)
            ? file.EndsWith("/" + place, StringComparison.Ordinal)
            : file.StartsWith($"Quorate.{place}.", StringComparison.Ordinal)
                || file.StartsWith($"Quorate.{place}/", StringComparison.Ordinal)));
    }

    [Fact]
    public void Every_link_between_documents_has_a_target()
    {
        string[] pages =
        [
            .. Directory.GetFiles(s_root, "*.md"), Path.Combine(s_root, "tests/server/Quorate.Simulation/planted-bugs.md"),
            .. ((string[])["docs", "deploy", "spec"]).SelectMany(folder =>
                Directory.GetFiles(Path.Combine(s_root, folder), "*.md")),
        ];
        string[] broken = [.. pages.SelectMany(page => Link().Matches(File.ReadAllText(page))
            .Where(link => !HasTarget(page, link.Groups[1].Value, link.Groups[2].Value))
            .Select(link => $"{Path.GetFileName(page)}: {link.Value}"))];
        Assert.Empty(broken);
    }

    /// <param name="path">Relative to the page; empty for the page itself.</param>
    /// <param name="anchor">A heading as GitHub names it; empty for none.</param>
    private static bool HasTarget(string page, string path, string anchor)
    {
        string target = path.Length == 0 ? page : Path.GetFullPath(Path.Combine(Path.GetDirectoryName(page)!, path));
        return anchor.Length == 0 ? Path.Exists(target) : File.Exists(target) && Title().Matches(File.ReadAllText(target))
            .Any(title => NoAnchor().Replace(title.Groups[1].Value.ToLowerInvariant(), "").Replace(' ', '-') == anchor);
    }

    private static string FindRoot()
    {
        string? directory = AppContext.BaseDirectory;
        while (directory is not null && !File.Exists(Path.Combine(directory, "Quorate.slnx")))
        {
            directory = Path.GetDirectoryName(directory);
        }

        return directory ?? throw new InvalidOperationException("the tests run outside of the repository");
    }

    [GeneratedRegex(@"""""""[\s\S]*?""""""")]
    private static partial Regex RawText();

    [GeneratedRegex(@"//.*|""[^""\n]*""")]
    private static partial Regex NoCode();

    [GeneratedRegex(@"^(?:public|internal) [\w ]*?(?:class|struct|interface|enum|record) (\w+)", RegexOptions.Multiline)]
    private static partial Regex Declaration();

    [GeneratedRegex(@"\b[A-Z]\w+\b")]
    private static partial Regex Name();

    [GeneratedRegex(@"^#+ (\d+(?:\.\d+)*)\.? ", RegexOptions.Multiline)]
    private static partial Regex Heading();

    /// <summary>The path and anchor of a link within the repository, in the text or at the end of the page.</summary>
    [GeneratedRegex(@"(?:\]\(|^\[\w+\]: )(?!\w+:)([^)\s#]*)#?([^)\s]*)", RegexOptions.Multiline)]
    private static partial Regex Link();

    [GeneratedRegex(@"^#+ (.+?)\s*$", RegexOptions.Multiline)]
    private static partial Regex Title();

    [GeneratedRegex(@"[^\w\- ]")]
    private static partial Regex NoAnchor();

    /// <summary>A class or folder, as in `Raft/RaftNode`, or a file, as in `MemberLoop.Time.cs`.</summary>
    [GeneratedRegex(@"`([A-Z]\w+(?:/\w+)+|\w+(?:\.\w+)*\.cs)`")]
    private static partial Regex Place();

    [GeneratedRegex(@"spec (0\d)(?:[, ]*(?:and |to )?§([\d.]+))+")]
    private static partial Regex Citation();
}
