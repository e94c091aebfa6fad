namespace Quorate.Storage.Bolt;

/// <summary>
/// Looks up scattered keys in three stages, each of which prefetches what the next one reads. If a caller takes a group of keys
/// through one stage at a time, their cache misses overlap. It is only a shortcut: it may miss a key that the bucket has.
/// </summary>
internal sealed class PrefetchingFinder(BoltReadTransaction transaction, BoltBucket bucket)
{
    private Page _branch;

    /// <summary>
    /// The first stage: finds the id of a key's leaf, usually from a branch alone, and prefetches that leaf. Keys should come in
    /// ascending order, because a key before the previous one's branch is looked for in the wrong leaf.
    /// </summary>
    public Place Locate(scoped ReadOnlySpan<byte> key)
    {
        // Stay in the branch of the previous key if possible. For its last child, search from the root, because only the branches
        // further up know where the keys of that child end.
        int child = _branch.FindChild(key);
        if (child + 1 >= _branch.Count)
        {
            bucket.LeafOf(key, out _branch, out child);
        }

        if (_branch.Count == 0)
        {
            return default;
        }

        transaction.PrefetchPage(_branch.Child(child));
        return new Place(_branch.Child(child), _branch.GuessIndex(key, child));
    }

    public void Prefetch(Place place)
    {
        if (LeafAt(place) is { IsLeaf: true } leaf)
        {
            leaf.PrefetchKey(place.Guess);
        }
    }

    public bool TryGet(Place place, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        value = default;
        return LeafAt(place) is { IsLeaf: true } leaf && leaf.TryGetValue(key, place.Guess, out value);
    }

    private Page LeafAt(Place place) => place.Leaf == 0 ? bucket.Root : transaction.PageAt(place.Leaf);

    /// <summary>Where a key is expected: its leaf page, and its probable index in that leaf.</summary>
    /// <param name="Leaf">The id of a page; 0 for the root.</param>
    /// <param name="Guess">See <see cref="Page.GuessIndex"/>.</param>
    public readonly record struct Place(ulong Leaf, ulong Guess);
}
