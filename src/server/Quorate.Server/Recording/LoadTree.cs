namespace Quorate.Server.Recording;

/// <summary>
/// Sums load by path, and by each ancestor of the path, in bounded memory. It uses lossy counting (Manku and Motwani, 2002): when
/// the tree is full, it forgets the paths that have had a negligible share of the load since they were added. So a sum is never
/// too high, and is too low by at most that share of the total. It is not thread-safe.
/// </summary>
/// <param name="parentOf">Returns the parent of a path, which must be a shorter prefix of it. The empty path is the root.</param>
internal sealed class LoadTree(Func<ReadOnlySpan<byte>, ReadOnlySpan<byte>> parentOf)
{
    public const int MaxPaths = 4096;

    /// <summary>
    /// The share of the load below which a full tree forgets a path. Evicting the smallest sum instead would keep dropping a new
    /// path before it could catch up.
    /// </summary>
    private const double Negligible = 1.0 / 512;

    private readonly Dictionary<byte[], Node> _nodes = new(SeededHash.Comparer);
    private readonly Node _root = new([], null, default);
    private Dictionary<byte[], Node>.AlternateLookup<ReadOnlySpan<byte>>? _bySpan;
    private Node? _latest;

    public int Count => _nodes.Count;

    public void Add(ReadOnlySpan<byte> path, in LoadSum load)
    {
        if (_latest is null || !path.SequenceEqual(_latest.Path))
        {
            if (_nodes.Count >= MaxPaths)
            {
                Prune();
            }

            _latest = Find(path);
        }

        _latest.Unsettled += load;
        _root.Sum += load;
    }

    /// <summary>
    /// Returns the sum of each path, beginning with the root. If there are more than 512 paths, those with at most 1/2048 of the
    /// load are left out.
    /// </summary>
    public LoadRow[] ToRows()
    {
        Settle();
        return
        [
            new([], _root.Sum),
            .. _nodes.Values.Where(node => _nodes.Count <= MaxPaths / 8 || node.Sum.ShareOf(_root.Sum) > Negligible / 4)
                .Select(node => new LoadRow(node.Path, node.Sum)),
        ];
    }

    /// <summary>
    /// Adds the load that each node has collected to its own sum and those of its ancestors. Doing this only when sums are needed
    /// saves a walk up the tree for each call. In between, only the root's sum is up to date.
    /// </summary>
    private void Settle()
    {
        foreach (Node node in _nodes.Values)
        {
            for (Node each = node; each.Parent is not null; each = each.Parent)
            {
                each.Sum += node.Unsettled;
            }

            node.Unsettled = default;
        }
    }

    private Node Find(ReadOnlySpan<byte> path)
    {
        if (path.IsEmpty)
        {
            return _root;
        }

        if (!(_bySpan ??= _nodes.GetAlternateLookup<ReadOnlySpan<byte>>()).TryGetValue(path, out Node? node))
        {
            node = new Node(path.ToArray(), Find(parentOf(path)), _root.Sum);
            _nodes.Add(node.Path, node);
        }

        return node;
    }

    /// <summary>
    /// Removes the paths that have had a negligible share of the load since they were added, except the ancestors of paths that
    /// stay. If more than three quarters of <c>MaxPaths</c> remain, it doubles the share that counts as negligible, and repeats.
    /// </summary>
    private void Prune()
    {
        Settle();
        for (double share = Negligible; _nodes.Count > MaxPaths * 3 / 4; share *= 2)
        {
            foreach (Node node in _nodes.Values.Where(each => each.Sum.ShareOf(_root.Sum - each.TotalBefore) > share))
            {
                for (Node? kept = node; kept is { IsKept: false }; kept = kept.Parent)
                {
                    kept.IsKept = true;
                }
            }

            foreach (Node node in _nodes.Values)
            {
                if (!node.IsKept)
                {
                    _nodes.Remove(node.Path);
                }

                node.IsKept = false;
            }
        }
    }

    private sealed class Node(byte[] path, Node? parent, LoadSum totalBefore)
    {
        public readonly byte[] Path = path;
        public readonly Node? Parent = parent;
        public readonly LoadSum TotalBefore = totalBefore;
        public LoadSum Sum;
        public LoadSum Unsettled;
        public bool IsKept;
    }
}
