using System.Text;
using Quorate.Mvcc;
using Quorate.Protocol.KeyValues;

namespace Quorate.Client.Simulation.Core;

/// <summary>All key changes that the members have applied, or have got with the snapshot of a restore.</summary>
internal sealed class History
{
    private readonly SortedDictionary<string, List<(long Revision, KeyValue? Pair)>> _versions = new(StringComparer.Ordinal);
    private readonly List<(long Revision, string Key, KeyValue? Pair)> _changes = [];

    /// <summary>Raised when a key is deleted. The argument is the last key-value pair of that key.</summary>
    public event Action<KeyValue>? Deleted;

    public long Revision { get; private set; } = 1;

    /// <summary>The key-value pairs at the newest revision.</summary>
    public IEnumerable<KeyValue> Pairs => _versions.Values.Select(versions => versions[^1].Pair).OfType<KeyValue>();

    public static string Text(string key, string? value, long revision) => $"{key}={value ?? "(deleted)"}@{revision}";

    public static string Text(IEnumerable<EtcdPair> pairs) =>
        string.Join(' ', pairs.Select(pair => Text(pair.KeyText, pair.ValueText, pair.ModRevision)));

    /// <summary>Sets the state that a restored cluster begins with.</summary>
    public void BeginAt(long revision, IEnumerable<KeyValue> pairs)
    {
        Revision = revision;
        foreach (KeyValue pair in pairs)
        {
            _versions[pair.Key.ToStringUtf8()] = [(pair.ModRevision, pair)];
        }
    }

    /// <summary>Takes over the changes up to the first revision, which a restored cluster can still send to a watcher.</summary>
    public void Inherit(History origin)
    {
        _changes.AddRange(origin._changes.Where(change => change.Revision <= Revision));
        foreach ((string key, List<(long Revision, KeyValue? Pair)> versions) in origin._versions)
        {
            if (versions[0].Revision <= Revision)
            {
                _versions[key] = versions.FindAll(version => version.Revision <= Revision);
            }
        }
    }

    public void Add(long revision, IReadOnlyList<Change> changes)
    {
        Revision = revision;
        foreach (Change change in changes)
        {
            string key = Encoding.UTF8.GetString(change.Key);
            KeyValue? before = Find(key), pair = change.Row is null ? null : KeyValue.Parser.ParseFrom(change.Row);
            _versions.TryAdd(key, []);
            _versions[key].Add((revision, pair));
            _changes.Add((revision, key, pair));
            if (pair is null)
            {
                Deleted?.Invoke(before!);
            }
        }
    }

    public KeyValue? Find(string key) => _versions.GetValueOrDefault(key)?[^1].Pair;

    /// <summary>Returns the latest key-value pair with the given key and create revision; null if there is none.</summary>
    public KeyValue? Find(string key, long created) =>
        _versions.GetValueOrDefault(key)?.LastOrDefault(version => version.Pair?.CreateRevision == created).Pair;

    /// <summary>The key that was created at a revision; empty if there is none.</summary>
    public string KeyCreatedAt(long revision) => _versions.Keys.FirstOrDefault(key => Find(key, revision) is not null) ?? "";

    /// <summary>Returns, as text, the key-value pairs that were under a prefix at the given revision.</summary>
    public string StateAt(string prefix, long revision) => string.Join(' ', _versions
        .Where(key => key.Key.StartsWith(prefix, StringComparison.Ordinal))
        .Select(key => key.Value.LastOrDefault(version => version.Revision <= revision).Pair).OfType<KeyValue>()
        .Select(pair => Text(pair.Key.ToStringUtf8(), pair.Value.ToStringUtf8(), pair.ModRevision)));

    /// <summary>Returns, as text, the changes under a prefix in the revision range (after, last].</summary>
    public string Changes(string prefix, long after, long last) => string.Join(' ', _changes
        .Where(change => change.Revision > after && change.Revision <= last
            && change.Key.StartsWith(prefix, StringComparison.Ordinal))
        .Select(change => Text(change.Key, change.Pair?.Value.ToStringUtf8(), change.Revision)));
}
