using System.Collections.Concurrent;

namespace Quorate.Mvcc.Tests;

/// <summary>Records the writes of each revision, as the reference against which concurrent readers check their results.</summary>
internal sealed class History
{
    private readonly ConcurrentDictionary<long, (string Key, string? Value)[]> _changes = new();
    private readonly ConcurrentDictionary<string, List<(long Revision, string? Value)>> _byKey = new();

    /// <summary>Records a revision. Call it before the revision is applied to any store.</summary>
    public void Add(long revision, (string Key, string? Value)[] changes)
    {
        foreach ((string key, string? value) in changes)
        {
            List<(long Revision, string? Value)> versions = _byKey.GetOrAdd(key, _ => []);
            lock (versions)
            {
                versions.Add((revision, value));
            }
        }

        _changes[revision] = changes;
    }

    public (string Key, string? Value)[] ChangesOf(long revision) => _changes[revision];

    /// <summary>The value of a key at a revision; null if there is none.</summary>
    public string? ValueOf(string key, long at)
    {
        if (!_byKey.TryGetValue(key, out List<(long Revision, string? Value)>? versions))
        {
            return null;
        }

        lock (versions)
        {
            return versions.FindLast(version => version.Revision <= at).Value;
        }
    }
}
