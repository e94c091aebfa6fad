using System.Runtime.CompilerServices;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Storage.Bolt;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// Remembers where the values that a sort compares lie in the database, so that each row is looked up once and not in every
/// comparison. It copies no value, and uses only spare memory. Two keys may share a place, and then displace each other.
/// </summary>
internal sealed class SortedValueCache
{
    private const int FirstSize = 16;

    private readonly MovableReadHold _read;
    private Place[] _places = new Place[FirstSize];
    private BoltFinder? _finder;

    public SortedValueCache(MovableReadHold read)
    {
        _read = read;

        // The rows point into the read's view, and must not outlive it.
        read.LeavingView += () =>
        {
            Array.Clear(_places);
            _finder = null;
        };
    }

    /// <summary>Makes room for a number of keys, if there is memory to spare.</summary>
    public void Grow(int keys)
    {
        if (keys == _places.Length && _read.TryChargeSpare((long)keys * Unsafe.SizeOf<Place>()))
        {
            Array.Resize(ref _places, keys * 2);
        }
    }

    /// <summary>Gives the memory back.</summary>
    public void Shrink()
    {
        if (_places.Length > FirstSize)
        {
            _read.Charge(-(long)(_places.Length - FirstSize) * Unsafe.SizeOf<Place>());
            _places = new Place[FirstSize];
        }
    }

    /// <param name="number">The number under which the sort keeps the key.</param>
    public bool TryGet(int number, out ReadOnlySpan<byte> value)
    {
        ref Place place = ref _places[number & (_places.Length - 1)];
        value = place.Row.Span.Slice(place.Start, place.Length);
        return place.NumberPlusOne == number + 1;
    }

    public ReadOnlySpan<byte> Load(int number, Revision revision)
    {
        Row row = RowFetcher.Fetch(_read.View, revision, _finder ??= _read.View.Finder());
        ReadOnlySpan<byte> value = RowCodec.Decode(row.Span).Value;
        _ = row.Span.Overlaps(value, out int start);
        _places[number & (_places.Length - 1)] = new Place(row, start, value.Length, number + 1);
        return value;
    }

    private readonly record struct Place(Row Row, int Start, int Length, int NumberPlusOne);
}
