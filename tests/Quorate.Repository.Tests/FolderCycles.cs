using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Quorate.Repository.Tests;

/// <summary>
/// Finds dependency cycles between the folders of a project. The root folder and each nested folder count separately.
/// </summary>
internal static class FolderCycles
{
    /// <summary>
    /// Returns each dependency between folders that is part of a cycle, with the types that cause the dependency.
    /// </summary>
    public static IEnumerable<string> Find(IReadOnlyList<SourceFile> project)
    {
        // The project is compiled without its references, because only uses of its own types matter.
        var compilation = CSharpCompilation.Create("project", project.Select(file => file.Syntax.SyntaxTree));
        Dictionary<string, string> folders = project.ToDictionary(file => file.Path, file => file.Folder);
        ILookup<(string From, string To), string> uses = project
            .SelectMany(file => TypesUsedBy(file, compilation).Select(type =>
                (From: file.Folder, To: folders[type.Locations[0].SourceTree!.FilePath], type.Name)))
            .Where(use => use.From != use.To)
            .Distinct()
            .ToLookup(use => (use.From, use.To), use => use.Name);
        ILookup<string, string> next = uses.ToLookup(use => use.Key.From, use => use.Key.To);
        return uses.Where(use => Reaches(use.Key.To, use.Key.From, next, []))
            .Select(use => $"{use.Key.From} uses {use.Key.To}: {string.Join(", ", use)}");
    }

    private static IEnumerable<INamedTypeSymbol> TypesUsedBy(SourceFile file, Compilation compilation)
    {
        SemanticModel model = compilation.GetSemanticModel(file.Syntax.SyntaxTree);
        HashSet<string> declared = [.. compilation.GetSymbolsWithName(_ => true, SymbolFilter.Type).Select(type => type.Name)];
        return file.Syntax.DescendantNodes().OfType<SimpleNameSyntax>()
            .Where(name => declared.Contains(name.Identifier.Text))
            .Select(name => model.GetSymbolInfo(name).Symbol)
            .OfType<INamedTypeSymbol>()
            .Where(type => type.Locations is [{ IsInSource: true }, ..]);
    }

    private static bool Reaches(string from, string to, ILookup<string, string> next, HashSet<string> seen) =>
        from == to || (seen.Add(from) && next[from].Any(folder => Reaches(folder, to, next, seen)));
}
