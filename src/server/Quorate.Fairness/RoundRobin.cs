namespace Quorate.Fairness;

/// <summary>
/// A queue for items of equal cost. Accounts take turns, and so do the calls of one account. An item therefore waits behind the
/// backlog of its own call only. It is not thread-safe.
/// </summary>
internal sealed class RoundRobin<T>
    where T : class
{
    private static readonly object s_nobody = new();

    private readonly Node _root = new(s_nobody, parent: null);
    private readonly Dictionary<(Node Parent, object Key), Node> _groups = [];
    private readonly Dictionary<T, Node> _items = [];

    public int Count => _items.Count;

    /// <param name="call">Null for the server's own work.</param>
    public void Add(T item, IQueuedCall? call) =>
        _items.Add(item, new Node(item, GroupOf(GroupOf(_root, call?.Account ?? s_nobody), call ?? s_nobody)));

    /// <summary>Removes the item whose turn it is, and returns it; null if the queue is empty.</summary>
    public T? Take()
    {
        if (Count == 0)
        {
            return null;
        }

        Node node = _root;
        while (node.Children.First is { } next)
        {
            node.Children.Remove(next);
            node.Children.AddLast(next);
            node = next.Value;
        }

        var item = (T)node.Key;
        Remove(item);
        return item;
    }

    /// <summary>Returns false if the item is not in the queue.</summary>
    public bool Remove(T item)
    {
        bool isQueued = _items.Remove(item, out Node? node);
        for (; node is { Children.Count: 0, Parent: { } parent }; node = parent)
        {
            parent.Children.Remove(node.Place!);
            _groups.Remove((parent, node.Key));
        }

        return isQueued;
    }

    private Node GroupOf(Node parent, object key) =>
        _groups.TryGetValue((parent, key), out Node? group) ? group : _groups[(parent, key)] = new Node(key, parent);

    /// <summary>The root, an account, a call or an item. Its first child has the next turn.</summary>
    private sealed class Node
    {
        public Node(object key, Node? parent) => (Key, Parent, Place) = (key, parent, parent?.Children.AddLast(this));

        public object Key { get; }

        public Node? Parent { get; }

        public LinkedListNode<Node>? Place { get; }

        public LinkedList<Node> Children { get; } = [];
    }
}
