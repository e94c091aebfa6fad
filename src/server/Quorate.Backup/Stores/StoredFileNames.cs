namespace Quorate.Backup.Stores;

/// <summary>
/// The fixed names in a store, and helpers that hide from callers the suffixes that compression and encryption add to names.
/// </summary>
internal static class StoredFileNames
{
    /// <summary>
    /// The name of the file that explains the backup to people who find it. It is therefore never compressed or encrypted.
    /// </summary>
    public const string Readme = "README.txt";

    /// <summary>The name that the readme file had up to version 0.3.0.</summary>
    public const string OldReadme = "README";

    /// <summary>
    /// The beginning of the names of all files that hold a backup's data, which excludes the readme and the lock files.
    /// </summary>
    public const string HistoryPrefix = "history-";

    public static bool IsReadme(string name) => name is Readme or OldReadme;

    /// <summary>
    /// Lists the files of a store, with a suffix removed from their names. A file that exists both with and without the suffix is
    /// listed once.
    /// </summary>
    public static IReadOnlyList<StoredFile> List(IBackupStore store, string prefix, string suffix) =>
        WithoutSuffix(store.List(prefix), prefix, suffix);

    public static IReadOnlyList<StoredFile> WithoutSuffix(IReadOnlyList<StoredFile> stored, string prefix, string suffix)
    {
        var lengths = new SortedDictionary<string, long>(StringComparer.Ordinal);
        foreach (StoredFile file in stored)
        {
            lengths[WithoutSuffix(file.Name, suffix)] = file.Length;
        }

        return [.. lengths.Where(file => file.Key.StartsWith(prefix, StringComparison.Ordinal))
            .Select(file => new StoredFile(file.Key, file.Value))];
    }

    public static IReadOnlyList<string> ListTop(IBackupStore store, string suffix) =>
        [.. store.ListTop().Select(name => WithoutSuffix(name, suffix)).Distinct()];

    /// <summary>Returns null if there is no such file.</summary>
    public static Stream? TryOpen(IBackupStore store, string name)
    {
        try
        {
            return store.Open(name);
        }
        catch (FileNotFoundException)
        {
            return null;
        }
    }

    public static string WithoutSuffix(string name, string suffix) =>
        name.EndsWith(suffix, StringComparison.Ordinal) ? name[..^suffix.Length] : name;
}
