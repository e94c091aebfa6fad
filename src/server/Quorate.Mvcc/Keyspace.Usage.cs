using Google.Protobuf;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Protocol;

namespace Quorate.Mvcc;

/// <summary>
/// Counts and sizes of the current keys, mainly for checks before a request is proposed. All these methods are thread-safe.
/// </summary>
internal sealed partial class Keyspace
{
    /// <summary>Returns the number of keys in a range. It uses the counts in the index, and does not visit each key.</summary>
    /// <param name="assumed">Distinct keys in the range that count even if they do not exist.</param>
    internal long CountKeys(KeyRange range, IEnumerable<ByteString>? assumed = null)
    {
        (KeyIndexView root, long revision) = Current();
        revision = Math.Max(revision, root.Since);
        long count = root.CountLive(range.Start, range.Below, revision);
        foreach (ByteString key in assumed ?? [])
        {
            count += root.Find(key.Span) is { } entry && entry.TryGet(revision, out _) ? 0 : 1;
        }

        return count;
    }

    /// <inheritdoc cref="KeyIndexView.CountEntries"/>
    internal long CountEntries(ReadOnlySpan<byte> from, byte[]? below) => Current().Keys.CountEntries(from, below);

    /// <inheritdoc cref="KeyIndex.IsConsistent"/>
    internal bool IsIndexConsistent() => Index.IsConsistent(_state.Revision);

    /// <summary>Whether all these keys exist. Only the applier may ask, between changes.</summary>
    internal bool AreLive(IEnumerable<byte[]> keys) => keys.All(key => Index.Find(key) is { IsLive: true });

    /// <summary>An upper bound of the bytes that a deletion adds to the database; 0 for null.</summary>
    internal long TombstoneSize(DeleteRangeRequest? deletion)
    {
        if (deletion is not { RangeEnd.IsEmpty: false })
        {
            return deletion is not null && HasKey(deletion.Key.Span) ? TombstoneSize(deletion.Key.Length) : 0;
        }

        byte[]? below = deletion.RangeEnd.Span is [0] ? null : deletion.RangeEnd.ToByteArray();
        return Current().Keys.Range(deletion.Key.ToByteArray(), below, Revision).Where(entry => entry.IsLive)
            .Sum(entry => TombstoneSize(entry.KeyLength));
    }

    /// <summary>
    /// An upper bound of the bytes that the deletion of one key adds to the database. The key counts twice, because long keys can
    /// leave half of each page unused.
    /// </summary>
    internal static long TombstoneSize(int keyLength) => 48 + (2L * keyLength);

    internal bool HasKey(ReadOnlySpan<byte> key) =>
        Current().Keys.Find(key) is { } entry && entry.TryGet(long.MaxValue, out _);

    /// <summary>Returns the length of a key's value; 0 if the key does not exist.</summary>
    internal int ValueLengthOf(ReadOnlySpan<byte> key)
    {
        IndexAndRowsView reading = BeginRead();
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

    /// <summary>Returns the current index and revision, like <see cref="BeginRead"/>, for a reader that needs no rows.</summary>
    private (KeyIndexView Keys, long Revision) Current()
    {
        StoreState state = State;
        long revision = state.Revision;
        KeyIndexView keys = state.Index.Published;
        if (!state.IsEnding)
        {
            return (keys, revision);
        }

        state.WaitIfEnding();
        return Current();
    }
}
