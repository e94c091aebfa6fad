using System.Collections.Immutable;
using Microsoft.Extensions.Configuration;
using Quorate.Client;

namespace Quorate.Extensions.Configuration;

/// <summary>
/// An immutable set of settings, each with the key of etcd that it comes from. Changing one key does not copy the others. If two
/// keys stand for the same setting, the later one in the order of keys wins, and a setting without a key wins over both.
/// </summary>
internal sealed class SettingsTable
{
    public static readonly SettingsTable Empty = new(ImmutableSortedSet.Create<Entry>(Comparer<Entry>.Create(Compare)));

    /// <summary>Sorted by name, and for each name with the winner first.</summary>
    private readonly ImmutableSortedSet<Entry> _entries;

    private SettingsTable(ImmutableSortedSet<Entry> entries) => _entries = entries;

    /// <summary>The names and the values that count.</summary>
    public Dictionary<string, string?> ToDictionary() => _entries.DistinctBy(each => each.Name, StringComparer.OrdinalIgnoreCase)
        .ToDictionary(each => each.Name, each => each.Value);

    public bool TryGet(string name, out string? value)
    {
        int index = FirstFrom(name);
        Entry? found = index < _entries.Count ? _entries[index] : null;
        bool exists = name.Equals(found?.Name, StringComparison.OrdinalIgnoreCase);
        value = exists ? found!.Value : null;
        return exists;
    }

    /// <summary>Returns, for each setting in a section, the name of the section's child that it belongs to.</summary>
    /// <param name="section">Null for the root.</param>
    public IEnumerable<string> ChildrenOf(string? section)
    {
        string prefix = section is null ? "" : section + ConfigurationPath.KeyDelimiter;
        for (int index = FirstFrom(prefix); index < _entries.Count; index++)
        {
            string name = _entries[index].Name;
            if (!name.StartsWith(prefix, StringComparison.OrdinalIgnoreCase))
            {
                yield break;
            }

            yield return name[prefix.Length..(name.IndexOf(':', prefix.Length) is >= 0 and int end ? end : name.Length)];
        }
    }

    public SettingsTable With(IEnumerable<Entry> removed, IEnumerable<Entry> added)
    {
        ImmutableSortedSet<Entry>.Builder entries = _entries.ToBuilder();
        entries.ExceptWith(removed);
        entries.UnionWith(added);
        return new SettingsTable(entries.ToImmutable());
    }

    private static int Compare(Entry one, Entry other) =>
        string.Compare(one.Name, other.Name, StringComparison.OrdinalIgnoreCase) is not 0 and int order ? order
        : (one.Key, other.Key) switch
        {
            ({ } first, { } second) => second.Memory.Span.SequenceCompareTo(first.Memory.Span),
            _ => one.Key.HasValue.CompareTo(other.Key.HasValue),
        };

    private int FirstFrom(string name) =>
        _entries.IndexOf(new Entry(name, null, null)) is var index && index < 0 ? ~index : index;

    /// <param name="Key">Null for a setting from the program itself or from the state file.</param>
    internal sealed record Entry(string Name, EtcdBytes? Key, string? Value);
}
