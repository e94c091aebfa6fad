using System.Collections.Immutable;

namespace Quorate.Client;

/// <summary>An immutable copy of a range of keys at one revision. Reading it makes no call to the cluster.</summary>
public sealed class CacheView
{
    private static readonly Comparer<EtcdPair> s_byKey =
        Comparer<EtcdPair>.Create((one, other) => one.Key.Span.SequenceCompareTo(other.Key.Span));

    /// <summary>The keys that the latest events have changed, newest first. Successive views share this list.</summary>
    private readonly ChangedKey _changed;

    internal CacheView(long revision, ImmutableSortedSet<EtcdPair> pairs)
        : this(revision, pairs, new ChangedKey(default, Earlier: null, Count: 0))
    {
    }

    private CacheView(long revision, ImmutableSortedSet<EtcdPair> pairs, ChangedKey changed) =>
        (Revision, Pairs, _changed) = (revision, pairs, changed);

    internal static ImmutableSortedSet<EtcdPair> Empty { get; } = ImmutableSortedSet.Create<EtcdPair>(s_byKey);

    /// <summary>The revision of the cluster that the copy shows.</summary>
    public long Revision { get; }

    /// <summary>All pairs, in the order of their keys.</summary>
    public ImmutableSortedSet<EtcdPair> Pairs { get; }

    /// <summary>Finds a pair by its key. Returns null if it does not exist.</summary>
    public EtcdPair? Get(EtcdBytes key) => Pairs.TryGetValue(At(key.Memory), out EtcdPair? pair) ? pair : null;

    /// <summary>Finds all pairs whose keys begin with a prefix, in the order of their keys.</summary>
    public IEnumerable<EtcdPair> GetPrefix(EtcdBytes prefix)
    {
        int first = Pairs.IndexOf(At(prefix.Memory));
        for (int index = first < 0 ? ~first : first; index < Pairs.Count; index++)
        {
            if (!Pairs[index].Key.Span.StartsWith(prefix.Memory.Span))
            {
                yield break;
            }

            yield return Pairs[index];
        }
    }

    /// <summary>
    /// Returns the view that replaces this one after the range was read again. If no pair differs, the result shares this view's
    /// set, so callers can see by comparing references that nothing has changed.
    /// </summary>
    internal CacheView ReplacedBy(CacheView later) =>
        Pairs.Count == later.Pairs.Count && Pairs.Zip(later.Pairs).All(both => IsSame(both.First, both.Second))
            ? new CacheView(later.Revision, Pairs, _changed) : later;

    /// <summary>
    /// Applies a batch of watch events, and returns the resulting view. Events up to this view's revision are skipped, because
    /// the view already contains them.
    /// </summary>
    internal CacheView With(WatchBatch batch)
    {
        if (batch.Events.Count == 0)
        {
            return new CacheView(batch.Revision, Pairs, _changed);
        }

        ImmutableSortedSet<EtcdPair>.Builder pairs = Pairs.ToBuilder();
        ChangedKey changed = _changed;
        foreach (WatchEvent change in batch.Events.Where(change => change.Pair.ModRevision > Revision))
        {
            // Adding a pair to a set has no effect if the set has a pair with the same key, so the old pair is removed first.
            pairs.Remove(change.Pair);
            changed = new ChangedKey((EtcdBytes)change.Pair.Key, changed, changed.Count + 1);
            if (!change.IsDelete)
            {
                pairs.Add(change.Pair);
            }
        }

        // The list starts anew once it is about as long as the range. The next reader then visits all keys, which costs no more
        // than the changes that have led there.
        return changed.Count > pairs.Count ? new CacheView(batch.Revision, pairs.ToImmutable())
            : new CacheView(batch.Revision, pairs.ToImmutable(), changed);
    }

    /// <summary>
    /// Returns the keys that may differ from an earlier view, each once and with its pair, or with null if it no longer exists.
    /// </summary>
    /// <param name="earlier">Null for an empty view.</param>
    internal IEnumerable<(EtcdBytes Key, EtcdPair? Pair)> ChangesSince(CacheView? earlier)
    {
        HashSet<EtcdBytes> keys = [];
        ChangedKey changed = _changed;
        for (; !ReferenceEquals(changed, earlier?._changed) && changed.Earlier is not null; changed = changed.Earlier)
        {
            keys.Add(changed.Key);
        }

        return ReferenceEquals(changed, earlier?._changed) ? keys.Select(key => (key, Get(key)))
            : (earlier?.Pairs ?? Empty).Where(pair => !Pairs.Contains(pair))
            .Select(pair => ((EtcdBytes)pair.Key, (EtcdPair?)null))
            .Concat(Pairs.Select(pair => ((EtcdBytes)pair.Key, (EtcdPair?)pair)));
    }

    private static bool IsSame(EtcdPair one, EtcdPair other) =>
        (one.CreateRevision, one.ModRevision, one.Version, one.Lease)
            == (other.CreateRevision, other.ModRevision, other.Version, other.Lease)
        && one.Key.Span.SequenceEqual(other.Key.Span) && one.Value.Span.SequenceEqual(other.Value.Span);

    private static EtcdPair At(ReadOnlyMemory<byte> key) => new(key, default, 0, 0, 0, 0);

    /// <param name="Earlier">Null at the start of the list, which has no key.</param>
    private sealed record ChangedKey(EtcdBytes Key, ChangedKey? Earlier, int Count);
}
