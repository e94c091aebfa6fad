using System.Runtime.InteropServices;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Indexing;
using Quorate.Protocol.Wire;

namespace Quorate.Mvcc.Reading;

/// <summary>
/// Builds the rows of a keys-only response from the index, so that no page of the database is read. The index describes only the
/// newest revision of each key. A key that has changed since the revision that is read gets its stored row, whose value the
/// encoders leave out.
/// </summary>
internal static class KeysOnlyRowBuilder
{
    /// <summary>
    /// The maximum length in bytes of a key whose row is built from the index. A longer key gets its stored row, which needs no
    /// buffer. That bounds the memory that <c>Build</c> allocates for each key.
    /// </summary>
    private const int MaxKey = 512;

    /// <summary>The most bytes that a row takes besides its key.</summary>
    private const int MaxOverhead = 5 * WireFieldWriter.MaxField;

    private const int BufferSize = 8192;

    /// <param name="revisions">The revision of each key that is read.</param>
    /// <param name="allocated">The size of the buffers that the rows refer to, in bytes.</param>
    public static Row[] Build(MovableReadHold read, ReadOnlySpan<FoundKey> keys, ReadOnlySpan<Revision> revisions,
        out int allocated)
    {
        var rows = new Row[revisions.Length];
        List<Revision>? changed = null;
        Span<byte> space = stackalloc byte[MaxKey];
        byte[] buffer = [];
        int used = allocated = 0;
        for (int index = 0; index < rows.Length; index++)
        {
            Revision put = revisions[index];
            ReadOnlySpan<byte> key = CopyKey(keys[index], space);
            if (key.IsEmpty || keys[index].GenerationOf(put) is not (long created, long version)
                || read.Leases?.Find(key, keys[index], put) is not { } lease)
            {
                (changed ??= []).Add(put);
                continue;
            }

            if (buffer.Length - used < key.Length + MaxOverhead)
            {
                (buffer, used) = (new byte[Math.Min(BufferSize, (rows.Length - index) * (key.Length + MaxOverhead))], 0);
                allocated += buffer.Length;
            }

            int start = used;
            RowCodec.Write(buffer, ref used, key, created, put.Main, version, value: default, lease);
            rows[index] = new Row(new ArraySegment<byte>(buffer, start, used - start));
        }

        FillGaps(rows, changed is null ? [] : read.Fetch(CollectionsMarshal.AsSpan(changed)));
        return rows;
    }

    /// <summary>Copies the key into the space and returns the copy; returns an empty span if the key does not fit.</summary>
    private static Span<byte> CopyKey(in FoundKey key, Span<byte> space)
    {
        int length = key.KeyLength;
        if (length > space.Length)
        {
            return default;
        }

        key.CopyKey(space);
        return space[..length];
    }

    private static void FillGaps(Row[] rows, Row[] stored)
    {
        for (int index = 0, next = 0; next < stored.Length; index++)
        {
            rows[index] = rows[index].Length == 0 ? stored[next++] : rows[index];
        }
    }
}
