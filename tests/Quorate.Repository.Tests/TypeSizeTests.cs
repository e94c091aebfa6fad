namespace Quorate.Repository.Tests;

public sealed class TypeSizeTests
{
    private static readonly string s_halfOfLimit = new('\n', TypeSizes.MaxLines / 2);

    private static readonly string[] s_large =
        [.. TypeSizes.FindLarge(Checkout.Sources.Where(file => file.Path.StartsWith("src/", StringComparison.Ordinal)))];

    [Fact]
    public void Types_are_short_unless_they_are_listed_as_exceptions() => Assert.Empty(s_large.Except(TypeSizes.Exceptions.Keys));

    [Fact]
    public void Each_listed_exception_is_still_needed() => Assert.Empty(TypeSizes.Exceptions.Keys.Except(s_large));

    [Fact]
    public void The_check_reports_a_type_whose_files_are_too_long_together() =>
        Assert.Equal(["N.A"], TypeSizes.FindLarge([Part("p/A.cs", "N"), Part("p/A.More.cs", "N")]));

    [Theory]
    [InlineData("p/B.cs", "Other")]
    [InlineData("other/A.cs", "N")]
    public void The_check_does_not_add_up_types_of_different_namespaces_or_projects(string path, string space) =>
        Assert.Empty(TypeSizes.FindLarge([Part("p/A.cs", "N"), Part(path, space)]));

    private static SourceFile Part(string path, string space) =>
        new(path, $"namespace {space}; partial class A {{{s_halfOfLimit}}}");
}
