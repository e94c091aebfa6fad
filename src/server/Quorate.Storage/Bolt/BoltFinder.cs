namespace Quorate.Storage.Bolt;

/// <summary>
/// Looks up a series of keys in a bucket. It is fast if neighbouring keys are requested one after the other, because it starts
/// from the last leaf and its branch. It is not thread-safe.
/// </summary>
internal sealed class BoltFinder(BoltBucket bucket)
{
    private Page _leaf;
    private Page _parent;
    private int _child;

    public bool TryGet(scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        MoveTo(key);
        return _leaf.TryGetValue(key, _parent.GuessIndex(key, _child), out value);
    }

    private void MoveTo(ReadOnlySpan<byte> key)
    {
        if (_child + 1 < _parent.Count && key.SequenceCompareTo(_parent.Key(_child)) >= 0)
        {
            if (key.SequenceCompareTo(_parent.Key(_child + 1)) < 0)
            {
                return;
            }

            // The key may be in another child of the same branch. That shortcut does not work for the last child, because only
            // the branches further up know where its keys end.
            _child = _parent.FindChild(key);
            if (_child + 1 < _parent.Count && (_leaf = bucket.ChildOf(_parent, _child)).IsLeaf)
            {
                return;
            }
        }

        _leaf = bucket.LeafOf(key, out _parent, out _child);
    }
}
