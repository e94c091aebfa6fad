using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Text;

namespace Quorate.Repository.Tests;

/// <summary>The rules of style for which the SDK has no analyzer. Each method returns the places that break its rule.</summary>
internal static class StyleRules
{
    public const int MaxLineLength = 130;
    public const int MaxFileLines = 500;

    public static IEnumerable<string> FindLongFile(SourceFile file) =>
        SourceFile.CountCodeLines(file.Syntax) > MaxFileLines ? [file.Path] : [];

    /// <summary>Lines inside a raw string literal are exempt, because breaking them would change the text.</summary>
    public static IEnumerable<string> FindLongLines(SourceFile file) => SourceText.From(file.Text).Lines
        .Where(line => line.Span.Length > MaxLineLength && !IsInsideRawString(file.Syntax.FindToken(line.Start), line.Start))
        .Select(line => $"{file.Path}:{line.LineNumber + 1}");

    /// <summary>
    /// Finds conditional expressions (?:) that are nested in the condition or a branch of another conditional expression.
    /// </summary>
    public static IEnumerable<string> FindNestedConditionals(SourceFile file) => file.Syntax.DescendantNodes()
        .OfType<ConditionalExpressionSyntax>()
        .Where(node =>
            node.Ancestors().First(parent => parent is not ParenthesizedExpressionSyntax) is ConditionalExpressionSyntax)
        .Select(file.Locate);

    /// <summary>Finds assignments like <c>x = c ? y : x</c>, which hide an if statement.</summary>
    public static IEnumerable<string> FindHiddenIfs(SourceFile file) => file.Syntax.DescendantNodes()
        .OfType<AssignmentExpressionSyntax>()
        .Where(node => node.Parent is not InitializerExpressionSyntax && node.Right is ConditionalExpressionSyntax choice
            && new[] { choice.WhenTrue, choice.WhenFalse }.Any(branch => SyntaxFactory.AreEquivalent(node.Left, branch)))
        .Select(file.Locate);

    /// <summary>The order of `dotnet format`: System first, then by name. No analyzer checks it.</summary>
    public static IEnumerable<string> FindUnsortedImports(SourceFile file)
    {
        string[] names = [.. file.Syntax.ChildNodes().OfType<UsingDirectiveSyntax>()
            .Where(each => each is { Alias: null, StaticKeyword.RawKind: 0 }).Select(each => $"{each.Name}")];
        return names.OrderBy(name => name.Split('.')[0] != "System").ThenBy(name => name, StringComparer.OrdinalIgnoreCase)
            .SequenceEqual(names) ? [] : [file.Path];
    }

    public static IEnumerable<string> FindSharedFieldDeclarations(SourceFile file) => file.Syntax.DescendantNodes()
        .OfType<BaseFieldDeclarationSyntax>()
        .Where(field => field.Declaration.Variables.Count > 1)
        .Select(file.Locate);

    private static bool IsInsideRawString(SyntaxToken token, int position) =>
        (token.IsKind(SyntaxKind.MultiLineRawStringLiteralToken) && token.SpanStart < position)
        || token.Parent!.AncestorsAndSelf().OfType<InterpolatedStringExpressionSyntax>().Any(text =>
            text.StringStartToken.IsKind(SyntaxKind.InterpolatedMultiLineRawStringStartToken) && text.SpanStart < position);
}
