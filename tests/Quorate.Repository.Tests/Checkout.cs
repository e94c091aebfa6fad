namespace Quorate.Repository.Tests;

/// <summary>The files of the repository in which the tests run.</summary>
internal static class Checkout
{
    public static string Root { get; } = FindRoot();

    /// <summary>The C# files of the product.</summary>
    public static IReadOnlyList<SourceFile> Sources { get; } =
        [.. Find("src", "*.cs").Select(path => new SourceFile(path, Read(path)))];

    /// <summary>All C# files: those of the product, the tests, the benchmarks, the samples and the scripts.</summary>
    public static IEnumerable<SourceFile> AllSources => Sources.Concat(((string[])["bench", "deploy", "samples", "tests"])
        .SelectMany(folder => Find(folder, "*.cs")).Select(path => new SourceFile(path, Read(path))));

    public static string Read(string path) => File.ReadAllText(Path.Combine(Root, path));

    /// <summary>
    /// Returns the matching files below a folder, except build output. All paths are relative to the repository root.
    /// </summary>
    public static IEnumerable<string> Find(string folder, string pattern) => Directory
        .EnumerateFiles(Path.Combine(Root, folder), pattern, SearchOption.AllDirectories)
        .Select(path => Path.GetRelativePath(Root, path).Replace('\\', '/'))
        .Where(path => !path.Split('/').Any(name => name is "bin" or "obj" or "node_modules"))
        .Order(StringComparer.Ordinal);

    private static string FindRoot()
    {
        string? directory = AppContext.BaseDirectory;
        while (directory is not null && !File.Exists(Path.Combine(directory, "Quorate.slnx")))
        {
            directory = Path.GetDirectoryName(directory);
        }

        return directory ?? throw new InvalidOperationException("the tests run outside of the repository");
    }
}
