using Quorate.Mvcc.Backing;

namespace Quorate.Auth;

/// <summary>
/// Decides whether permissions cover a range whose end is not above its key. Such a range has no keys, but the decision also
/// accepts or refuses the rest of its transaction, so it must be etcd's. etcd's answers are those of a search in a red-black tree
/// (Cormen et al., Introduction to Algorithms, §13.3) into which the permissions were inserted in order (spec 03 §6.6).
/// </summary>
internal sealed class EmptyRangeAccessRule
{
    private const int Left = 0;
    private const int Right = 1;

    private readonly Node? _byStart;
    private readonly Node? _byStartAndEnd;

    /// <param name="permissions">
    /// The key ranges of a user's permissions, in the order of the user's roles and of each role's permissions. <c>Below</c> is
    /// the exclusive end of a range, or null if it has no end.
    /// </param>
    public EmptyRangeAccessRule(IEnumerable<(byte[] Start, byte[]? Below)> permissions)
    {
        foreach ((byte[] start, byte[]? below) in permissions)
        {
            _byStart = Insert(_byStart, new Node(start, below), ordersByEnd: false);
            _byStartAndEnd = Insert(_byStartAndEnd, new Node(start, below), ordersByEnd: true);
            _byStart.IsRed = _byStartAndEnd.IsRed = false;
        }
    }

    /// <param name="ordersByEnd">Whether permissions with the same start are ordered by their ends, as in etcd 3.7.</param>
    public bool Allows(byte[] key, byte[] end, bool ordersByEnd) => Allows(ordersByEnd ? _byStartAndEnd : _byStart, key, end);

    private static bool Allows(Node? node, byte[] key, byte[] end) => node switch
    {
        null => false,
        _ when IsBelow(key, node.Start) => Allows(node.Children[Left], key, end),
        _ when node.Below is null || IsBelow(key, node.Below) => true,
        _ => IsBelow(node.Start, end) && node.Children.Any(child => Allows(child, key, end)),
    };

    /// <summary>Inserts a node into the subtree at <c>top</c>, rebalances that subtree, and returns its new root.</summary>
    private static Node Insert(Node? top, Node added, bool ordersByEnd)
    {
        if (top is null)
        {
            return added;
        }

        int side = IsBelow(added.Start, top.Start) || (ordersByEnd && IsShorter(added, top)) ? Left : Right, other = 1 - side;
        Node child = top.Children[side] = Insert(top.Children[side], added, ordersByEnd);
        if (!child.IsRed || !child.Children.Any(grandchild => grandchild is { IsRed: true }))
        {
            return top;
        }

        top.IsRed = true;
        if (top.Children[other] is { IsRed: true } sibling)
        {
            child.IsRed = sibling.IsRed = false;
            return top;
        }

        if (child.Children[other] is { IsRed: true })
        {
            top.Children[side] = Raise(child, other);
        }

        top = Raise(top, side);
        top.IsRed = false;
        return top;
    }

    /// <summary>Rotates a subtree so that the child on the given side becomes its root, and returns that child.</summary>
    private static Node Raise(Node node, int side)
    {
        Node child = node.Children[side]!;
        (node.Children[side], child.Children[1 - side]) = (child.Children[1 - side], node);
        return child;
    }

    /// <summary>Whether a permission has the same start as another one, and a smaller end. An open end is the largest.</summary>
    private static bool IsShorter(Node node, Node other) => node.Start.AsSpan().SequenceEqual(other.Start)
        && node.Below is not null && (other.Below is null || IsBelow(node.Below, other.Below));

    /// <summary>An empty key sorts last. Its permission allows nothing, but still shapes the tree.</summary>
    private static bool IsBelow(byte[] key, byte[] other) =>
        key.Length > 0 && (other.Length == 0 || ByteOrder.Instance.Compare(key, other) < 0);

    private sealed record Node(byte[] Start, byte[]? Below)
    {
        public Node?[] Children { get; } = new Node?[2];

        public bool IsRed { get; set; } = true;
    }
}
