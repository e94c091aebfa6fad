using Quorate.Server.Hosting.Flags;

namespace Quorate.Server.Hosting.Configuration;

/// <summary>
/// The keys that a configuration file may have, and their flags. A nested key is written with its sections, as in "section.key"
/// (spec 06 §3).
/// </summary>
internal static class ConfigFileKeys
{
    private static readonly Dictionary<string, FlagDefinition> s_flags =
        ServerFlags.ByName.Values.Where(flag => flag.FileKey is not null).ToDictionary(flag => flag.FileKey!);

    private static readonly HashSet<string> s_sections = [.. s_flags.Keys.SelectMany(SectionsOf)];

    /// <summary>Returns the flag that a key sets; null if there is none.</summary>
    public static FlagDefinition? FlagOf(string key) => s_flags.GetValueOrDefault(key);

    public static bool IsSection(string key) => s_sections.Contains(key);

    /// <summary>
    /// Returns advice for a key that sets no flag: how to spell it and in which section, or that only the command line can set
    /// it. Returns null if no flag has a similar name.
    /// </summary>
    public static string? HintFor(string key)
    {
        if (ServerFlags.ByName.GetValueOrDefault(key) is { FileKey: null })
        {
            return $"only the command line can set it, as --{key}";
        }

        string section = key[..(key.LastIndexOf('.') + 1)];
        string name = key[section.Length..].Replace('_', '-').TrimStart('-');
        string[] candidates =
        [
            section + name,
            name,
            ServerFlags.ByName.GetValueOrDefault(name)?.FileKey ?? "",
            .. s_flags.Keys.Where(nested => nested.EndsWith($".{name}", StringComparison.Ordinal)),
        ];
        string? similar = candidates.FirstOrDefault(s_flags.ContainsKey);
        return similar is null ? null : $"write it as {string.Join(": ", similar.Split('.'))}";
    }

    /// <summary>Returns "a" and "a.b" for the key "a.b.c".</summary>
    private static IEnumerable<string> SectionsOf(string key) =>
        Enumerable.Range(0, key.Length).Where(index => key[index] == '.').Select(index => key[..index]);
}
