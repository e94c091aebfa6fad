using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Quorate.Mvcc.Indexing;
using Quorate.Storage.Bolt;
using SortTarget = Quorate.Protocol.RangeRequest.Types.SortTarget;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// Sorts the keys of a range by merging linked runs. The work comes in small steps, and a limit bounds the memory. Keys with
/// equal fields stay in the order in which they were added.
/// </summary>
/// <remarks>
/// Values are sorted by offset-value coding. The code of a value says in which column of four bytes it first differs from its
/// predecessor in the run, and what it has there. In a merge, the codes of both heads refer to the value that was taken last. If
/// they differ, the lower one comes first, and the other is also the right code behind it. So values are read only if their codes
/// are equal, which happens a few times for each key, however long the beginnings that they share.
/// </remarks>
/// <param name="capacity">The number of keys to keep: those that come first in the sort order.</param>
internal sealed class RangeKeySorter(MovableReadHold read, ReadPosition position, SortTarget target, bool descends, long capacity)
{
    private const int None = -1;
    private const int FirstSize = 16;

    /// <summary>The code of a value that equals its predecessor.</summary>
    private const ulong Repeated = 0;

    /// <summary>The work of moving a key in a merge, in the unit of <c>_comparedBytes</c>.</summary>
    private const int BytesPerMove = RangeScan.BytesPerKey / 16;

    private readonly SortedValueCache? _values = target == SortTarget.Value ? new(read) : null;

    /// <summary>The sorted runs, in the order in which their keys were added. Each is shorter than the one before it.</summary>
    private readonly List<Run> _runs = [];
    private Node[] _nodes = new Node[FirstSize];
    private int _usedNodes;
    private int _freeNode = None;

    /// <summary>What is left of the two runs that are being merged, and the result so far with its last node.</summary>
    private (Run Earlier, Run Later, Run Result, int Last) _merge;

    /// <summary>The last node of a run that has reached the capacity. No key that comes after it can be in the result.</summary>
    private int _cutoff = None;
    private long _added;
    private long _comparedBytes;

    public int Count { get; private set; }

    private bool IsStepOver => _comparedBytes >= RangeScan.FirstBatch * RangeScan.BytesPerKey;

    /// <summary>Adds the next key of the range. Call <see cref="TryMerge"/> until it returns false before the next one.</summary>
    public void Add(in FoundKey key, Revision revision)
    {
        int node = Allocate();
        _nodes[node] = new Node(FirstCodeOf(node, key, revision), key.Place.Holder, key.Place.Index, None);
        if (_cutoff == None || PrecedesCutoff(node))
        {
            _runs.Add(new Run(node, 1));
        }
        else
        {
            Free(node);
        }
    }

    /// <summary>Does one step of the merges that are due. Returns false if none is left.</summary>
    /// <param name="isComplete">Whether all keys were added, so that one run must remain.</param>
    /// <param name="work">Grows by the work done, in units of one visited key.</param>
    public bool TryMerge(bool isComplete, ref int work)
    {
        bool hasMore;
        while ((hasMore = _merge.Earlier.Length + _merge.Later.Length > 0 || TryBeginMerge(isComplete)) && !IsStepOver)
        {
            Merge();
        }

        work += (int)(_comparedBytes / RangeScan.BytesPerKey);
        _comparedBytes %= RangeScan.BytesPerKey;
        if (isComplete && !hasMore)
        {
            _values?.Shrink();
        }

        return hasMore;
    }

    /// <summary>Removes the first key, once all merges are complete. The last call gives the memory back.</summary>
    public FoundKey RemoveFirst()
    {
        Node first = _nodes[_runs[0].Head];
        _runs[0] = new Run(first.Next, --Count);
        if (Count == 0)
        {
            read.Charge(-(long)(_nodes.Length - FirstSize) * Unsafe.SizeOf<Node>());
            _nodes = [];
        }

        return FoundKey.At((first.Holder, first.Index));
    }

    private int Allocate()
    {
        Count++;
        if (_freeNode is not None and int free)
        {
            _freeNode = _nodes[free].Next;
            return free;
        }

        if (_usedNodes == _nodes.Length)
        {
            // If there is no memory to spare, the cache is given up first.
            long bytes = (long)_nodes.Length * Unsafe.SizeOf<Node>();
            if (_values is null || !read.TryChargeSpare(bytes))
            {
                _values?.Shrink();
                read.Charge(bytes);
            }

            Array.Resize(ref _nodes, 2 * _nodes.Length);
            _values?.Grow(_usedNodes);
        }

        return _usedNodes++;
    }

    private void Free(int node) => (_nodes[node].Next, _freeNode, Count) = (_freeNode, node, Count - 1);

    /// <summary>Runs are merged when they are equally long, and when the keys exceed the capacity by half.</summary>
    private bool TryBeginMerge(bool isComplete)
    {
        if (_runs is not [.., var earlier, var later]
            || !(isComplete || later.Length >= earlier.Length || Count - capacity > capacity / 2))
        {
            return false;
        }

        _runs.RemoveRange(_runs.Count - 2, 2);
        _merge = (earlier, later, default, None);
        return true;
    }

    /// <summary>Continues the current merge until it or the step is over. It frees the nodes beyond the capacity.</summary>
    private void Merge()
    {
        (Run earlier, Run later, Run result, int last) = _merge;
        Node[] nodes = _nodes;
        while (earlier.Length + later.Length > 0 && !IsStepOver)
        {
            _comparedBytes += BytesPerMove;
            bool isFull = result.Length == capacity;
            int node;
            if (later.Length == 0 || (earlier.Length > 0 && (isFull || ComesFirst(earlier.Head, later.Head))))
            {
                (node, earlier) = (earlier.Head, new Run(nodes[earlier.Head].Next, earlier.Length - 1));
            }
            else
            {
                (node, later) = (later.Head, new Run(nodes[later.Head].Next, later.Length - 1));
            }

            // The nodes of a long run lie far apart, so ask early for the one that follows the new head.
            if (nodes[node].Next is not None and int head && nodes[head].Next is not None and int following)
            {
                CpuPrefetch.Prefetch(ref nodes[following]);
            }

            if (isFull)
            {
                Free(node);
            }
            else if (last == None)
            {
                (result, last) = (new Run(node, 1), node);
            }
            else
            {
                (nodes[last].Next, result, last) = (node, result with { Length = result.Length + 1 }, node);
            }
        }

        _merge = (earlier, later, result, last);
        if (earlier.Length + later.Length == 0)
        {
            _runs.Add(result);
            _cutoff = result.Length == capacity ? last : _cutoff;
        }
    }

    /// <summary>Whether the head of the earlier run comes before that of the later one.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool ComesFirst(int earlier, int later)
    {
        (ulong one, ulong other) = (_nodes[earlier].Code, _nodes[later].Code);
        return one != other || one == Repeated || _values is null ? one <= other : ValueComesFirst(earlier, later);
    }

    /// <summary>Compares two values whose codes are equal, and gives the second in order its code behind the first.</summary>
    private bool ValueComesFirst(int earlier, int later)
    {
        (ulong one, ulong other) = CodesAtDifference(earlier, later);
        _nodes[one <= other ? later : earlier].Code = Math.Max(one, other);
        return one <= other;
    }

    private bool PrecedesCutoff(int node)
    {
        (ulong own, ulong cutoff) =
            _values is null ? (_nodes[node].Code, _nodes[_cutoff].Code) : CodesAtDifference(node, _cutoff);
        return own < cutoff;
    }

    /// <summary>Returns the codes of two values for the first column in which they differ.</summary>
    private (ulong, ulong) CodesAtDifference(int first, int second)
    {
        ReadOnlySpan<byte> one = ValueOf(first);
        ReadOnlySpan<byte> other = ValueOf(second);
        int same = one.CommonPrefixLength(other);
        _comparedBytes += RangeScan.BytesPerKey + same;
        return same == one.Length && same == other.Length ? (Repeated, Repeated)
            : (CodeOf(one, same / sizeof(uint)), CodeOf(other, same / sizeof(uint)));
    }

    /// <summary>
    /// A later column gives a lower code, because its value is nearer to the predecessor. Within a column, the bytes decide, and
    /// then their number, which is less than four at the end of a value.
    /// </summary>
    private ulong CodeOf(ReadOnlySpan<byte> value, int column)
    {
        const int LengthBits = 3;
        const int ContentBits = 32 + LengthBits;
        ReadOnlySpan<byte> rest = value[(column * sizeof(uint))..];
        int length = Math.Min(rest.Length, sizeof(uint));
        Span<byte> padded = [0, 0, 0, 0];
        rest[..length].CopyTo(padded);
        ulong content = ((ulong)BinaryPrimitives.ReadUInt32BigEndian(padded) << LengthBits) | (uint)length;
        return (~(ulong)column << ContentBits) | (descends ? (1UL << ContentBits) - 1 - content : content);
    }

    private ReadOnlySpan<byte> ValueOf(int node)
    {
        if (_values!.TryGet(node, out ReadOnlySpan<byte> known))
        {
            return known;
        }

        position.TryGet(FoundKey.At((_nodes[node].Holder, _nodes[node].Index)), out Revision revision);
        return _values.Load(node, revision);
    }

    /// <summary>
    /// Returns the code of a key that is alone in its run. Keys are added in key order, so a count of them sorts like the key.
    /// </summary>
    private ulong FirstCodeOf(int node, in FoundKey key, Revision revision)
    {
        if (_values is not null)
        {
            return CodeOf(_values.Load(node, revision), column: 0);
        }

        long field = target switch
        {
            SortTarget.Version => read.GenerationOf(key, revision).Version,
            SortTarget.Create => read.GenerationOf(key, revision).Created,
            SortTarget.Mod => revision.Main,
            _ => _added++,
        };
        return descends ? ~(ulong)field : (ulong)field;
    }

    private readonly record struct Run(int Head, int Length);

    /// <summary>A key: the code by which it is sorted, its <c>FoundKey.Place</c>, and the next node of its run.</summary>
    private record struct Node(ulong Code, object Holder, int Index, int Next);
}
