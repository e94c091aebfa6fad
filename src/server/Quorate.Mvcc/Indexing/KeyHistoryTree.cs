namespace Quorate.Mvcc.Indexing;

/// <summary>
/// The writer's side of the B+tree of histories. The tree has the keys that are in no packed run. It also has packed keys that
/// were deleted or created again through their history, because their run then counts them wrongly (see
/// <c>KeyHistory.Surplus</c>). Nodes are copied on write, so a <see cref="Root"/> of an earlier epoch never changes.
/// </summary>
internal sealed class KeyHistoryTree
{
    public KeyHistoryTreeNode Root { get; private set; } = new(isLeaf: true, 0);

    /// <summary>
    /// Nodes of the current epoch are unpublished and may be changed in place; older ones are copied first. The epoch must
    /// therefore be increased whenever <see cref="Root"/> is published.
    /// </summary>
    public long Epoch { get; set; }

    public long CopiedNodes { get; private set; }

    /// <summary>Updates the totals on the path to a key, for a revision that creates or deletes it.</summary>
    public void Count(byte[] key, Revision change)
    {
        Root = Own(Root);
        KeyHistoryTreeNode node = Root;
        node.Include(change);
        while (!node.IsLeaf)
        {
            node = OwnChild(node, node.ChildOf(key));
            node.Include(change);
        }
    }

    public void Replace(KeyHistory history)
    {
        Root = Own(Root);
        KeyHistoryTreeNode node = Root;
        while (!node.IsLeaf)
        {
            node = OwnChild(node, node.ChildOf(history.Key));
        }

        node.Items[node.LowerBound(history.Key)] = history;
    }

    public void Insert(KeyHistory history)
    {
        byte[] key = history.Key;
        history.IsInTree = true;
        Root = Own(Root);
        if (Root.Count == KeyHistoryTreeNode.Fanout)
        {
            var root = new KeyHistoryTreeNode(isLeaf: false, Epoch);
            root.Include(Root);
            root.Insert(0, Root.Keys[0], Root);
            root.Split(0, Epoch);
            Root = root;
        }

        KeyHistoryTreeNode node = Root;
        while (!node.IsLeaf)
        {
            int index = node.ChildOf(key);
            KeyHistoryTreeNode child = OwnChild(node, index);
            if (child.Count == KeyHistoryTreeNode.Fanout)
            {
                node.Split(index, Epoch);
                if (key.AsSpan().SequenceCompareTo(node.Keys[index + 1]) >= 0)
                {
                    index++;
                    child = (KeyHistoryTreeNode)node.Items[index]!;
                }
            }

            if (index == 0 && key.AsSpan().SequenceCompareTo(node.Keys[0]) < 0)
            {
                node.Keys[0] = key;
            }

            node.Include(history);
            node = child;
        }

        node.Include(history);
        node.Insert(node.LowerBound(key), key, history);
    }

    /// <summary>Removes a key's history, merges nodes that become too small, and corrects the counts of live keys.</summary>
    public void Remove(KeyHistory history)
    {
        byte[] key = history.Key;
        Root = Own(Root);
        var path = new Stack<(KeyHistoryTreeNode Node, int Index)>();
        KeyHistoryTreeNode node = Root;
        node.Include(history, sign: -1);
        while (!node.IsLeaf)
        {
            int index = node.ChildOf(key);
            path.Push((node, index));
            node = OwnChild(node, index);
            node.Include(history, sign: -1);
        }

        node.RemoveAt(node.LowerBound(key));
        while (path.TryPop(out (KeyHistoryTreeNode Node, int Index) parent))
        {
            if (node.Count == 0)
            {
                parent.Node.RemoveAt(parent.Index);
            }
            else if (node.Count < KeyHistoryTreeNode.Fanout / 4)
            {
                parent.Node.JoinSmall(parent.Index, Own);
                parent.Node.JoinSmall(parent.Index - 1, Own);
            }

            node = parent.Node;
        }

        while (!Root.IsLeaf && Root.Count <= 1)
        {
            Root = Root.Count == 0 ? new KeyHistoryTreeNode(isLeaf: true, Epoch) : (KeyHistoryTreeNode)Root.Items[0]!;
        }
    }

    private KeyHistoryTreeNode Own(KeyHistoryTreeNode node)
    {
        if (node.Epoch == Epoch)
        {
            return node;
        }

        CopiedNodes++;
        return node.Copy(Epoch);
    }

    private KeyHistoryTreeNode OwnChild(KeyHistoryTreeNode node, int index)
    {
        KeyHistoryTreeNode child = Own((KeyHistoryTreeNode)node.Items[index]!);
        node.Items[index] = child;
        return child;
    }
}
