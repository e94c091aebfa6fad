namespace Quorate.Backup.Restore;

/// <summary>Compares paths that may be relative, lead through symbolic links, or not exist yet.</summary>
internal static class RealPath
{
    /// <summary>
    /// Whether <c>path</c> is the same as <c>directory</c> or lies below it, after symbolic links are resolved.
    /// </summary>
    public static bool IsWithin(string path, string directory) =>
        Relative(path, directory) is var rest && !Path.IsPathRooted(rest) && rest.Split(Path.DirectorySeparatorChar)[0] != "..";

    /// <summary>
    /// Returns <c>path</c> relative to <c>directory</c>, after symbolic links to directories are resolved in both.
    /// </summary>
    public static string Relative(string path, string directory) => Path.GetRelativePath(Resolve(directory), Resolve(path));

    private static string Resolve(string path)
    {
        string full = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
        if (Path.GetDirectoryName(full) is not { } parent)
        {
            return full;
        }

        full = Path.Combine(Resolve(parent), Path.GetFileName(full));
        return Directory.Exists(full) && Directory.ResolveLinkTarget(full, returnFinalTarget: false) is { } target
            ? Resolve(target.FullName) : full;
    }
}
