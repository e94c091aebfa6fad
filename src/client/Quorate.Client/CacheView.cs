using System.Collections.Immutable;

namespace Quorate.Client;

/// <summary>An immutable copy of a range of keys at one revision. Reading it makes no call to the cluster.</summary>
public sealed class CacheView
{
    private static readonly Comparer<EtcdPair> s_byKey =
        Comparer<EtcdPair>.Create((one, other) => one.Key.Span.SequenceCompareTo(other.Key.Span));

    internal CacheView(long revision, ImmutableSortedSet<EtcdPair> pairs) => (Revision, Pairs) = (revision, pairs);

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
            ? new CacheView(later.Revision, Pairs) : later;

    /// <summary>
    /// Applies a batch of watch events, and returns the resulting view. Events up to this view's revision are skipped, because
    /// the view already contains them.
    /// </summary>
    internal CacheView With(WatchBatch batch)
    {
        if (batch.Events.Count == 0)
        {
            return new CacheView(batch.Revision, Pairs);
        }

        ImmutableSortedSet<EtcdPair>.Builder pairs = Pairs.ToBuilder();
        foreach (WatchEvent change in batch.Events.Where(change => change.Pair.ModRevision > Revision))
        {
            // Adding a pair to a set has no effect if the set has a pair with the same key, so the old pair is removed first.
            pairs.Remove(change.Pair);
            if (!change.IsDelete)
            {
                pairs.Add(change.Pair);
            }
        }

        return new CacheView(batch.Revision, pairs.ToImmutable());
    }

    private static bool IsSame(EtcdPair one, EtcdPair other) =>
        (one.CreateRevision, one.ModRevision, one.Version, one.Lease)
            == (other.CreateRevision, other.ModRevision, other.Version, other.Lease)
        && one.Key.Span.SequenceEqual(other.Key.Span) && one.Value.Span.SequenceEqual(other.Value.Span);

    private static EtcdPair At(ReadOnlyMemory<byte> key) => new(key, default, 0, 0, 0, 0);
}
