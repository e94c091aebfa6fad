namespace Quorate.Repository.Tests;

/// <summary>
/// Checks that the source follows the rules of CONTRIBUTING.md, and that each check reports a deliberate violation.
/// </summary>
public sealed class LayoutTests
{
    private static readonly string s_longText = new('x', StyleRules.MaxLineLength);

    [Fact]
    public void Source_files_do_not_exceed_the_maximum_number_of_lines() =>
        AssertNone(Checkout.Sources.SelectMany(StyleRules.FindLongFile));

    [Fact]
    public void Source_lines_do_not_exceed_the_maximum_length() =>
        AssertNone(Checkout.AllSources.SelectMany(StyleRules.FindLongLines));

    [Fact]
    public void Conditional_expressions_are_not_nested() =>
        AssertNone(Checkout.Sources.SelectMany(StyleRules.FindNestedConditionals));

    [Theory]
    [InlineData("Raft")]
    [InlineData("Auth")]
    [InlineData("Storage/Wal")]
    [InlineData("Replication/Membership", "Replication/Spares", "Replication/Start", "Replication/Upkeep/Corruption")]
    [InlineData("Server/Api/Calls")]
    [InlineData("Backup/Restore", "Backup/Recovery")]
    public void Code_that_decides_on_data_identity_or_access_hides_no_if_in_an_assignment(params string[] folders)
    {
        foreach (string prefix in folders.Select(folder => $"src/server/Quorate.{folder}/"))
        {
            SourceFile[] files = [.. Checkout.Sources.Where(file => file.Path.StartsWith(prefix, StringComparison.Ordinal))];
            Assert.NotEmpty(files);
            AssertNone(files.SelectMany(StyleRules.FindHiddenIfs));
        }
    }

    /// <summary>On Unix, the methods of .NET return normally even if the disk has refused the data.</summary>
    [Fact]
    public void Files_are_synced_only_through_FileSync() => Assert.Equal(["src/common/Quorate.Diagnostics/Files/FileSync.cs"],
        Checkout.Sources.Where(file => file.Text.Contains("FlushToDisk", StringComparison.OrdinalIgnoreCase)
            || file.Text.Contains("Flush(true)", StringComparison.Ordinal)).Select(file => file.Path));

    /// <summary>
    /// A handler that skipped its checks while authentication is off would serve external callers. It must ask
    /// <c>CallerIdentity.MustCheck</c>. The two exceptions check callers again after authentication was enabled.
    /// </summary>
    [Fact]
    public void No_handler_asks_whether_authentication_is_enabled() => Assert.Equal(["Contender.cs", "WatchPermissions.cs"],
        Checkout.Sources.Where(file => file.Folder.Split('/') is [.., "Quorate.Server", "Api", "Services" or "Locking" or "Rpc"]
            && file.Text.Contains("IsEnabled", StringComparison.Ordinal)).Select(file => Path.GetFileName(file.Path)).Order());

    [Fact]
    public void Imports_are_sorted() => AssertNone(Checkout.AllSources.SelectMany(StyleRules.FindUnsortedImports));

    [Theory]
    [InlineData("using System.IO; using A; using A.C; using AB; using X = A.X;", 0)]
    [InlineData("using A; using System;", 1)]
    [InlineData("using B; using A;", 1)]
    public void The_style_check_reports_unsorted_imports(string code, int count) =>
        Assert.Equal(count, StyleRules.FindUnsortedImports(new("p/A.cs", code)).Count());

    [Fact]
    public void Each_field_has_its_own_declaration() =>
        AssertNone(Checkout.Sources.SelectMany(StyleRules.FindSharedFieldDeclarations));

    [Fact]
    public void The_folders_of_a_project_do_not_depend_on_each_other_in_a_cycle() =>
        AssertNone(Checkout.Sources.GroupBy(file => file.Project).SelectMany(project => FolderCycles.Find([.. project])));

    [Fact]
    public void The_file_length_check_reports_a_file_that_is_too_long() =>
        Assert.Equal(["p/A.cs"], StyleRules.FindLongFile(
            new("p/A.cs", string.Concat(Enumerable.Repeat("A();\n", StyleRules.MaxFileLines + 1)))));

    [Fact]
    public void The_line_length_check_reports_a_long_line_unless_it_is_inside_a_raw_string()
    {
        var file = new SourceFile("p/A.cs", $""""
            string a = "{s_longText}";
            string b = """
                {s_longText}
                """;
            // "{s_longText}"
            """");

        Assert.Equal(["p/A.cs:1", "p/A.cs:5"], StyleRules.FindLongLines(file));
    }

    [Theory]
    [InlineData("x = a ? 1 : b ? 2 : 3;", 1)]
    [InlineData("x = a ? (b ? 1 : 2) : 3;", 1)]
    [InlineData("x = F(a ? 1 : 2, b ? 3 : 4);", 0)]
    public void The_style_check_reports_a_nested_conditional_expression(string code, int count) =>
        Assert.Equal(count, StyleRules.FindNestedConditionals(new("p/A.cs", code)).Count());

    [Theory]
    [InlineData("x = a ? 1 : x;", 1)]
    [InlineData("x.Y = a ? x.Y : 1;", 1)]
    [InlineData("x = a ? x + 1 : 0;", 0)]
    [InlineData("y = y with { X = a ? X : 1 };", 0)]
    public void The_style_check_reports_an_assignment_that_hides_an_if(string code, int count) =>
        Assert.Equal(count, StyleRules.FindHiddenIfs(new("p/A.cs", code)).Count());

    [Fact]
    public void The_style_check_reports_two_fields_in_one_declaration() =>
        Assert.Equal(["p/A.cs:2"], StyleRules.FindSharedFieldDeclarations(new("p/A.cs", "class A { int _a;\nint _b, _c; }")));

    [Theory]
    [InlineData("p", "p/Inner")]
    [InlineData("p/Api", "p/Api/Rpc")]
    public void The_folder_dependency_check_reports_a_cycle_between_a_folder_and_its_subfolder(string outer, string inner)
    {
        SourceFile[] project =
        [
            new($"{outer}/A.cs", "class A { B _b; C _c; }"),
            new($"{inner}/B.cs", "class B { A _a; }"),
            new("p/Other/C.cs", "class C { int A { get; } int F() => A; }"),
        ];

        Assert.Equal([$"{outer} uses {inner}: B", $"{inner} uses {outer}: A"], FolderCycles.Find(project));
    }

    /// <summary>Lists all violations; Assert.Empty would show only the first five.</summary>
    private static void AssertNone(IEnumerable<string> violations)
    {
        string list = string.Join('\n', violations);
        Assert.True(list.Length == 0, list);
    }
}
