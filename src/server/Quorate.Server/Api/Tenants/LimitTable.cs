using Quorate.Mvcc;
using Quorate.Protocol;
using Kind = Quorate.Protocol.Tenants.Limit.Types.Kind;

namespace Quorate.Server.Api.Tenants;

/// <summary>The limits that exist at one moment, and which of them concern a request. It is immutable.</summary>
internal sealed class LimitTable
{
    private readonly Dictionary<string, List<ActiveLimit>> _byUser = [];

    /// <summary>The limits of reads, by user; null if there are none. They concern no write.</summary>
    private readonly Dictionary<string, ReadRateLimit>? _reads;

    /// <summary>The limits of prefixes, sorted by their prefixes.</summary>
    private readonly List<PrefixNode> _prefixes = [];

    /// <param name="limits">The limits, in the order of <see cref="Compare"/>.</param>
    public LimitTable(List<ActiveLimit> limits)
    {
        All = limits;
        foreach (ActiveLimit limit in limits)
        {
            if (limit.Role.IsOfPrefix)
            {
                _prefixes.Add(new PrefixNode(limit.Role.Subject.ToByteArray(), limit, Innermost(limit.Role.Subject.Span)));
            }
            else if (limit is ReadRateLimit reads)
            {
                (_reads ??= [])[limit.Role.User] = reads;
            }
            else if (!_byUser.TryAdd(limit.Role.User, [limit]))
            {
                _byUser[limit.Role.User].Add(limit);
            }
        }
    }

    public IReadOnlyList<ActiveLimit> All { get; }

    /// <summary>Orders limits: users before prefixes, then by subject, then by kind.</summary>
    public static int Compare(StoredLimit left, StoredLimit right)
    {
        int order = left.IsOfPrefix.CompareTo(right.IsOfPrefix);
        order = order != 0 ? order : left.Subject.Span.SequenceCompareTo(right.Subject.Span);
        return order != 0 ? order : left.Kind - right.Kind;
    }

    public ReadRateLimit? ReadLimitOf(string user) => _reads?.GetValueOrDefault(user);

    public ActiveLimit? WatcherLimitOf(string user) =>
        _byUser.GetValueOrDefault(user)?.Find(static limit => limit.Role.Kind == Kind.Watchers);

    /// <summary>
    /// Returns the limits that a request must fit: those of the prefixes under which it may put keys, and those of its user.
    /// Returns null if there are none, as for every request that neither puts a key nor grants a lease.
    /// </summary>
    public List<ActiveLimit>? LimitsOf(InternalRaftRequest request)
    {
        List<ActiveLimit>? found = null;
        bool adds = request switch
        {
            { Put: { } put } => Collect(put, ref found),
            { Txn: { } txn } => Collect(txn, ref found),
            _ => request.LeaseGrant is not null,
        };
        if (adds && request.Header is { } header && _byUser.TryGetValue(header.Username, out List<ActiveLimit>? ofUser))
        {
            (found ??= []).AddRange(ofUser);
        }

        return found;
    }

    /// <summary>
    /// Adds the sizes of a revision's changes to the byte limits of all prefixes that contain the changed keys.
    /// </summary>
    public void Count(long revision, IReadOnlyList<Change> changes)
    {
        for (int index = 0; index < changes.Count && _prefixes.Count > 0; index++)
        {
            for (PrefixNode? node = Innermost(changes[index].Key); node is not null; node = node.Outer)
            {
                (node.Limit as PrefixByteLimit)?.Add(revision, changes[index]);
            }
        }
    }

    /// <summary>
    /// Adds the prefix limits that cover any put of the transaction to <paramref name="found"/>. Returns whether it has a put.
    /// </summary>
    private bool Collect(TxnRequest txn, ref List<ActiveLimit>? found) =>
        Collect(txn.Success, ref found) | Collect(txn.Failure, ref found);

    private bool Collect(IList<RequestOp> operations, ref List<ActiveLimit>? found)
    {
        bool hasPut = false;
        for (int index = 0; index < operations.Count; index++)
        {
            hasPut |= operations[index] switch
            {
                { RequestPut: { } put } => Collect(put, ref found),
                { RequestTxn: { } txn } => Collect(txn, ref found),
                _ => false,
            };
        }

        return hasPut;
    }

    private bool Collect(PutRequest put, ref List<ActiveLimit>? found)
    {
        for (PrefixNode? node = Innermost(put.Key.Span); node is not null; node = node.Outer)
        {
            if (!(found ??= []).Contains(node.Limit))
            {
                found.Add(node.Limit);
            }
        }

        return true;
    }

    /// <summary>
    /// Finds the limit with the longest prefix of a key. A binary search finds the last prefix that does not sort after the key.
    /// Every prefix of the key is also a prefix of that entry, so it is enough to follow the chain of its outer prefixes.
    /// </summary>
    private PrefixNode? Innermost(ReadOnlySpan<byte> key)
    {
        int low = 0, high = _prefixes.Count - 1;
        while (low <= high)
        {
            int middle = (low + high) >>> 1;
            (low, high) = key.SequenceCompareTo(_prefixes[middle].Prefix) >= 0 ? (middle + 1, high) : (low, middle - 1);
        }

        PrefixNode? node = high < 0 ? null : _prefixes[high];
        while (node is not null && !key.StartsWith(node.Prefix))
        {
            node = node.Outer;
        }

        return node;
    }

    private sealed class PrefixNode(byte[] prefix, ActiveLimit limit, PrefixNode? outer)
    {
        public byte[] Prefix => prefix;

        public ActiveLimit Limit => limit;

        /// <summary>
        /// The next limit that applies to all keys under this prefix: another limit of the same prefix, or else one of the
        /// longest enclosing prefix. It is null if there is none.
        /// </summary>
        public PrefixNode? Outer => outer;
    }
}
