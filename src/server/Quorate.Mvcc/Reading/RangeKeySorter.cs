using System.Buffers.Binary;
using Quorate.Mvcc.Indexing;
using SortTarget = Quorate.Protocol.RangeRequest.Types.SortTarget;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// Sorts the keys of a range with a heap, so that the work comes in small steps, and a limit bounds the memory. Keys with equal
/// fields stay in the order in which they were added.
/// </summary>
internal sealed class RangeKeySorter : IComparer<RangeKeySorter.Candidate>
{
    /// <summary>
    /// The bytes that are charged for one element of the heap, including the spare room of an array that grows by doubling.
    /// </summary>
    private const int PlaceSize = 64;

    private const int PlacesPerCharge = 256;

    private readonly MovableReadHold _read;
    private readonly ReadPosition _position;
    private readonly SortTarget _target;
    private readonly bool _descends;
    private readonly long _capacity;

    /// <summary>
    /// The candidates so far. The top of the heap is the one that would come last in the response, and so is dropped first.
    /// </summary>
    private readonly PriorityQueue<bool, Candidate> _heap;
    private readonly SortedValueCache? _values;
    private int _added;
    private long _comparedBytes;

    /// <param name="capacity">The number of keys to keep: those that come first in the sort order.</param>
    public RangeKeySorter(MovableReadHold read, ReadPosition position, SortTarget target, bool descends, long capacity)
    {
        _read = read;
        _position = position;
        _target = target;
        _descends = descends;
        _capacity = capacity;
        _heap = new PriorityQueue<bool, Candidate>(this);
        _values = target == SortTarget.Value ? new SortedValueCache(read) : null;
    }

    public int Count => _heap.Count;

    /// <summary>Charges memory that the sort needs. If none is to spare, it first gives up its cache.</summary>
    public void Charge(long bytes)
    {
        if (_values is null || !_read.TryChargeSpare(bytes))
        {
            _values?.Shrink();
            _read.Charge(bytes);
        }
    }

    /// <summary>Adds the next key of the range. Returns the work done, in units of one visited key.</summary>
    public int Add(in FoundKey key, Revision revision)
    {
        _values?.Grow(_heap.Count);
        var candidate = new Candidate(FieldOf(key, revision), key.Place.Holder, key.Place.Index, _added++);
        if (_heap.Count == _capacity)
        {
            _heap.EnqueueDequeue(true, candidate);
            return TakeWork();
        }

        if (_heap.Count % PlacesPerCharge == PlacesPerCharge - 1)
        {
            Charge(PlacesPerCharge * PlaceSize);
        }

        _heap.Enqueue(true, candidate);
        return TakeWork();
    }

    /// <summary>Removes the key that comes last in the response. Returns the work done, in units of one visited key.</summary>
    /// <param name="place">The <see cref="FoundKey.Place"/> of the removed key.</param>
    public int RemoveLast(out (object, int) place)
    {
        if (_heap.Count % PlacesPerCharge == 0)
        {
            _read.Charge(-PlacesPerCharge * PlaceSize);
        }

        _heap.TryDequeue(out _, out Candidate last);
        place = (last.Holder, last.Index);
        if (_heap.Count == 0)
        {
            _values?.Shrink();
        }

        return TakeWork();
    }

    public int Compare(Candidate x, Candidate y)
    {
        int order = x.Field.CompareTo(y.Field);
        if (order == 0 && _target == SortTarget.Value)
        {
            ReadOnlySpan<byte> one = ValueOf(x), other = ValueOf(y);
            _comparedBytes += RangeScan.BytesPerKey + Math.Min(one.Length, other.Length);
            order = one.SequenceCompareTo(other);
        }

        if (order == 0)
        {
            return y.Number.CompareTo(x.Number);
        }

        return _descends ? order : -order;
    }

    private ReadOnlySpan<byte> ValueOf(Candidate candidate)
    {
        if (_values!.TryGet(candidate.Number, out ReadOnlySpan<byte> known))
        {
            return known;
        }

        _position.TryGet(FoundKey.At((candidate.Holder, candidate.Index)), out Revision revision);
        return _values.Load(candidate.Number, revision);
    }

    private int TakeWork()
    {
        int work = 1 + (int)(_comparedBytes / RangeScan.BytesPerKey);
        _comparedBytes = 0;
        return work;
    }

    /// <summary>
    /// Returns a number that sorts like the field by which the range is sorted. For a value, it consists of the first eight
    /// bytes, and ties are resolved by comparing the whole values. Keys are added in key order, so a count of them sorts like the
    /// key.
    /// </summary>
    private long FieldOf(in FoundKey key, Revision revision)
    {
        switch (_target)
        {
            case SortTarget.Version:
                return _read.GenerationOf(key, revision).Version;
            case SortTarget.Create:
                return _read.GenerationOf(key, revision).Created;
            case SortTarget.Mod:
                return revision.Main;
            case SortTarget.Value:
                Span<byte> start = stackalloc byte[sizeof(long)];
                start.Clear();
                ReadOnlySpan<byte> value = _values!.Load(_added, revision);
                value[..Math.Min(value.Length, start.Length)].CopyTo(start);
                return BinaryPrimitives.ReadInt64BigEndian(start) ^ long.MinValue;
            default:
                return _added;
        }
    }

    /// <summary>A key in the heap: the number by which it is sorted, and its <c>FoundKey.Place</c> in the index.</summary>
    /// <param name="Number">The position of the key in key order, which breaks ties.</param>
    internal readonly record struct Candidate(long Field, object Holder, int Index, int Number);
}
