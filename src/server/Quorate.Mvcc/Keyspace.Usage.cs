using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;

namespace Quorate.Mvcc;

/// <summary>Quick questions about the current keys, for checks before a proposal. All of them are thread-safe.</summary>
public sealed partial class Keyspace
{
    /// <summary>Returns the number of keys in a range, without visiting them.</summary>
    /// <param name="assumed">Distinct keys in the range that count even if they do not exist.</param>
    internal long CountKeys(KeyRange range, IEnumerable<ByteString>? assumed = null)
    {
        StoreState state = State;
        long revision = state.Revision;
        KeyIndexView root = state.Index.Published;
        revision = Math.Max(revision, root.Since);
        long count = root.CountLive(range.Start, range.Below, revision);
        foreach (ByteString key in assumed ?? [])
        {
            count += root.Find(key.Span) is { } entry && entry.TryGet(revision, out _) ? 0 : 1;
        }

        return count;
    }

    /// <inheritdoc cref="KeyIndexView.CountEntries"/>
    internal long CountEntries(ReadOnlySpan<byte> from, byte[]? below) => State.Index.Published.CountEntries(from, below);

    /// <summary>The lengths of the keys that exist in a range.</summary>
    internal IEnumerable<int> KeyLengths(byte[] from, byte[]? below) =>
        State.Index.Published.Range(from, below).Where(entry => entry.IsLive).Select(entry => entry.KeyLength);

    internal bool HasKey(ReadOnlySpan<byte> key) =>
        State.Index.Published.Find(key) is { } entry && entry.TryGet(long.MaxValue, out _);

    /// <summary>Returns the length of a key's value; 0 if the key does not exist.</summary>
    internal int ValueLengthOf(ReadOnlySpan<byte> key)
    {
        StoreReading reading = BeginRead();
        try
        {
            return reading.Root.Find(key) is { } entry && entry.TryGet(reading.Revision, out Revision revision)
                && reading.Rows.TryGetRow(revision.Main, revision.Sub, out Row row) ? RowCodec.Decode(row.Span).Value.Length : 0;
        }
        finally
        {
            reading.Rows.Release();
        }
    }
}
