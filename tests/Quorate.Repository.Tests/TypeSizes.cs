using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Quorate.Repository.Tests;

/// <summary>
/// Limits the lines of code of a type, summed over all its files, so that partial classes cannot evade the limit.
/// </summary>
internal static class TypeSizes
{
    public const int MaxLines = 500;

    /// <summary>
    /// The types that may exceed the line limit, each with an explanation of why it still has a single responsibility.
    /// </summary>
    public static IReadOnlyDictionary<string, string> Exceptions { get; } = new Dictionary<string, string>
    {
        ["Quorate.Auth.AuthStore"] =
            "It owns the users and roles. Its checks only read the current view of them.",
        ["Quorate.Client.EtcdClient"] =
            "It is the one object through which users call etcd's API. Other classes connect, retry and watch.",
        ["Quorate.Mvcc.Keyspace"] =
            "It has the operations on keys. They all read or extend the same index and the same unfinished revision.",
        ["Quorate.Raft.RaftNode"] =
            "It is the state machine of Raft. Every message may change its term, its role and its log together.",
        ["Quorate.Raft.Messages.RaftWire"] =
            "It is the codec of Raft's messages: a pair of functions for each, without state.",
    };

    /// <summary>
    /// Returns the full names of the types that have too many lines. A type's lines include those of its nested types.
    /// </summary>
    public static IEnumerable<string> FindLarge(IEnumerable<SourceFile> files) => files
        .SelectMany(file => file.Syntax.DescendantNodes(node => node is not TypeDeclarationSyntax)
            .OfType<TypeDeclarationSyntax>()
            .Select(type => (file.Project, Name: FullNameOf(type), Lines: SourceFile.CountCodeLines(type))))
        .GroupBy(part => (part.Project, part.Name), part => part.Lines)
        .Where(type => type.Sum() > MaxLines)
        .Select(type => type.Key.Name);

    private static string FullNameOf(TypeDeclarationSyntax type) =>
        $"{(type.Parent as BaseNamespaceDeclarationSyntax)?.Name}.{type.Identifier}{type.TypeParameterList}";
}
