using System.Runtime.InteropServices;
using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Exports;

/// <summary>
/// The checked content of a file to import. It is copied to a temporary file, so the import writes exactly what was checked even
/// if the original changes, and the content need not fit into memory. The keys are loaded into memory only if they must be
/// sorted.
/// </summary>
/// <param name="scratch">The temporary file, which is disposed with this object.</param>
internal sealed class ImportFile(Stream scratch) : IDisposable
{
    private readonly KeyValueTempFile _pairs = new(scratch);
    private readonly List<long> _offsets = [];
    private ByteString _lastKey = ByteString.Empty;
    private bool _isSorted = true;

    /// <summary>The prefix that was exported; null if the file does not name it.</summary>
    public ByteString? Prefix { get; set; }

    /// <summary>
    /// Whether the file is a response of "get" that lacks some keys of its range, as its field "more" or "count" shows.
    /// </summary>
    public bool IsPartial { get; set; }

    /// <summary>
    /// Whether the file has the field "kvs" of the output of "get -w json", in which all keys and values are in base64.
    /// </summary>
    public bool IsResponse { get; set; }

    public int Count => _offsets.Count;

    /// <summary>What the user should know about the file before agreeing to its plan.</summary>
    /// <param name="showsValues">Whether the plan is shown with its values as text.</param>
    public IEnumerable<string> Notes(bool showsValues)
    {
        if (IsPartial)
        {
            yield return "The file has only some of the keys of its range, because get had a limit or a filter.";
        }

        if (IsResponse && showsValues)
        {
            // A value that somebody has typed into such a file as plain text may happen to be valid base64, and would then be
            // stored as other bytes than intended.
            yield return "The file has its keys and values in base64. The plan shows them decoded, as they will be stored.";
        }
    }

    public void Add(KeyValue pair, int line)
    {
        _isSorted &= Compare(_lastKey, pair.Key) < 0;
        _lastKey = pair.Key;
        _offsets.Add(_pairs.Position);
        _pairs.Write(pair, line);
    }

    /// <summary>Sorts and checks the keys, after the last one was added.</summary>
    /// <exception cref="InvalidDataException">A key occurs twice, or lies outside the prefix.</exception>
    public void Complete()
    {
        if (!_isSorted)
        {
            Sort();
        }

        foreach ((KeyValue pair, int line) in _offsets.Take(1).Concat(_offsets.TakeLast(1)).Select(ReadAt))
        {
            if (Prefix is not null && !pair.Key.Span.StartsWith(Prefix.Span))
            {
                throw new InvalidDataException($"line {line}: the key {GoText.Quote(pair.Key.Span)} does not begin with the "
                    + $"file's prefix, {GoText.Quote(Prefix.Span)}");
            }
        }
    }

    /// <summary>Returns new copies of the pairs, in the order of their keys.</summary>
    public IEnumerable<KeyValue> Read() => _offsets.Select(offset => ReadAt(offset).Pair);

    public void Dispose() => _pairs.Dispose();

    private static int Compare(ByteString left, ByteString right) => left.Span.SequenceCompareTo(right.Span);

    private void Sort()
    {
        ByteString[] keys = [.. Read().Select(pair => pair.Key)];
        keys.AsSpan().Sort(CollectionsMarshal.AsSpan(_offsets), Compare);
        for (int index = 1; index < keys.Length; index++)
        {
            if (keys[index] == keys[index - 1])
            {
                int one = ReadAt(_offsets[index - 1]).Line, other = ReadAt(_offsets[index]).Line;
                throw new InvalidDataException($"line {Math.Max(one, other)}: the key {GoText.Quote(keys[index].Span)} is "
                    + $"already in line {Math.Min(one, other)}");
            }
        }
    }

    private (KeyValue Pair, int Line) ReadAt(long offset)
    {
        _pairs.Position = offset;
        return _pairs.Read();
    }
}
