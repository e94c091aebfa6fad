using System.Collections;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Unicode;

namespace Quorate.Client;

/// <summary>
/// An immutable copy of the decoded values under a prefix, at one revision. Its keys lack the prefix, and are in ordinal order.
/// All readers share the values, and must not change them.
/// </summary>
public sealed class CacheView<T> : IReadOnlyDictionary<string, T>
{
    private readonly string _prefix;
    private readonly ImmutableSortedDictionary<string, T> _values;
    private readonly ImmutableSortedDictionary<string, Exception> _errors;

    internal CacheView(string prefix, CacheView source, ImmutableSortedDictionary<string, T> values,
        ImmutableSortedDictionary<string, Exception> errors)
    {
        _prefix = prefix;
        Source = source;
        _values = values;
        _errors = errors;
    }

    /// <summary>The revision of the cluster that the copy shows; 0 if nothing has been read yet.</summary>
    public long Revision => Source.Revision;

    /// <summary>
    /// The keys whose current values cannot be decoded, with the reasons. The view has the last valid value that the cache has
    /// seen of such a key, or lacks the key if there was none.
    /// </summary>
    public IReadOnlyDictionary<string, Exception> Errors => _errors;

    public int Count => _values.Count;

    public IEnumerable<string> Keys => _values.Keys;

    public IEnumerable<T> Values => _values.Values;

    internal CacheView Source { get; }

    public T this[string key] => _values[key];

    public bool ContainsKey(string key) => _values.ContainsKey(key);

    public bool TryGetValue(string key, [MaybeNullWhen(false)] out T value) => _values.TryGetValue(key, out value);

    /// <summary>Returns the full key, the revisions and the raw value; null if the key does not exist.</summary>
    public EtcdPair? GetPair(string key) => Source.Get(_prefix + key);

    /// <summary>Returns the keys that were added, changed or deleted since an earlier view of the same cache.</summary>
    /// <param name="earlier">Null for an empty view.</param>
    public IEnumerable<string> KeysChangedSince(CacheView<T>? earlier) =>
        Differences(earlier?.Source, Source).Select(change => NameOf(change.Key));

    public IEnumerator<KeyValuePair<string, T>> GetEnumerator() => _values.GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    internal static CacheView<T> Of(string prefix, long revision, IEnumerable<KeyValuePair<string, T>> values) => new(prefix,
        new CacheView(revision, CacheView.Empty), values.ToImmutableSortedDictionary(StringComparer.Ordinal),
        ImmutableSortedDictionary.Create<string, Exception>(StringComparer.Ordinal));

    /// <summary>Returns the view of a later state. It decodes only the pairs that differ, even after a new read.</summary>
    /// <param name="failed">Called with each pair that cannot be decoded.</param>
    internal CacheView<T> With(CacheView later, Func<EtcdPair, T> decode, Action<EtcdPair, Exception> failed)
    {
        ImmutableSortedDictionary<string, T>.Builder values = _values.ToBuilder();
        ImmutableSortedDictionary<string, Exception>.Builder errors = _errors.ToBuilder();
        foreach ((EtcdBytes key, EtcdPair? pair) in Differences(Source, later))
        {
            string name = NameOf(key);
            errors.Remove(name);

            // A key that is not text has no name of its own, and must not replace the value of the key that it resembles.
            bool isText = Utf8.IsValid(key.Memory.Span);

            // A bad value leaves the last valid one in place, unless the key was deleted in between.
            if (isText && pair?.CreateRevision != Source.Get(key)?.CreateRevision)
            {
                values.Remove(name);
            }

            if (pair is null)
            {
                continue;
            }

            try
            {
                if (!isText)
                {
                    throw new FormatException("the key is not UTF-8");
                }

                // Remove the entry first, because a dictionary keeps its old value if that equals the new one.
                T value = decode(pair);
                values.Remove(name);
                values.Add(name, value);
            }
            catch (Exception error)
            {
                // A constructor or a converter of the user's type may throw anything.
                errors.Add(name, error);
                failed(pair, error);
            }
        }

        return new CacheView<T>(_prefix, later, values.ToImmutable(), errors.ToImmutable());
    }

    private static IEnumerable<(EtcdBytes Key, EtcdPair? Pair)> Differences(CacheView? earlier, CacheView later) =>
        later.ChangesSince(earlier).Where(change => change.Pair != earlier?.Get(change.Key));

    private string NameOf(EtcdBytes key) => Encoding.UTF8.GetString(key.Memory.Span[Encoding.UTF8.GetByteCount(_prefix)..]);
}
