using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Quorate.Repository.Tests;

/// <summary>
/// Finds tasks whose failure nobody would notice: those that are discarded, and those in a field that is neither awaited nor
/// passed on. It recognises them by the names of their methods.
/// </summary>
internal static class UnobservedTasks
{
    public static IEnumerable<string> Find(SourceFile file) => file.Syntax.DescendantNodes()
        .Where(node => node switch
        {
            AssignmentExpressionSyntax { Left: IdentifierNameSyntax { Identifier.Text: ['_', ..] name } } assignment =>
                StartsTask(assignment.Right) && (name == "_" || !IsObserved(assignment, name)),
            ExpressionStatementSyntax statement => StartsTask(statement.Expression),
            MethodDeclarationSyntax method => DropsTask(method.ReturnType, method.Modifiers, method.ExpressionBody),
            LocalFunctionStatementSyntax local => DropsTask(local.ReturnType, local.Modifiers, local.ExpressionBody),
            _ => false,
        })
        .Select(file.Locate);

    private static bool DropsTask(TypeSyntax result, SyntaxTokenList modifiers, ArrowExpressionClauseSyntax? body) =>
        result.ToString() == "void" && (modifiers.Any(SyntaxKind.AsyncKeyword) || StartsTask(body?.Expression));

    private static bool StartsTask(ExpressionSyntax? expression) => expression switch
    {
        ConditionalExpressionSyntax choice => StartsTask(choice.WhenTrue) || StartsTask(choice.WhenFalse),
        ConditionalAccessExpressionSyntax access => StartsTask(access.WhenNotNull),
        InvocationExpressionSyntax call => call.Expression.GetLastToken().Text switch
        {
            // It only moves the callbacks to the thread pool, and runs them all even if one throws.
            "CancelAsync" => false,
            "StartNew" => call.Expression.ToString() != "Stopwatch.StartNew",
            "Run" or "WhenAll" => call.Expression.GetFirstToken().Text == "Task",
            "ContinueWith" or "AsTask" or "ConfigureAwait" => true,
            string name => name.EndsWith("Async", StringComparison.Ordinal),
        },
        _ => false,
    };

    private static bool IsObserved(AssignmentExpressionSyntax assignment, string field) =>
        assignment.SyntaxTree.GetRoot().DescendantNodes().OfType<IdentifierNameSyntax>()
            .Where(use => use.Identifier.Text == field)
            .Any(use => use.Parent is ArgumentSyntax or ExpressionElementSyntax || use.Ancestors().Any(node =>
                node is AwaitExpressionSyntax
                || (node is ReturnStatementSyntax && use.Parent is not MemberAccessExpressionSyntax)));
}
