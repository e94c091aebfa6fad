using Quorate.Protocol.Wire;

namespace Quorate.Mvcc.Backing;

/// <summary>
/// Encodes and decodes mvccpb.KeyValue without the protobuf library. This saves time on every put, and guarantees the same bytes
/// on every member, which the members' hashes depend on.
/// </summary>
internal static class RowCodec
{
    public static byte[] Encode(ReadOnlySpan<byte> key, long created, long modified, long version, ReadOnlySpan<byte> value,
        long lease)
    {
        int size = BytesSize(key.Length) + NumberSize(created) + NumberSize(modified) + NumberSize(version)
            + BytesSize(value.Length) + NumberSize(lease);
        byte[] bytes = GC.AllocateUninitializedArray<byte>(size);
        int position = 0;
        Write(bytes, ref position, key, created, modified, version, value, lease);
        return bytes;
    }

    internal static byte[] EncodeTombstone(ReadOnlySpan<byte> key) => Encode(key, 0, 0, 0, default, 0);

    /// <summary>Encodes a row into a buffer that has room for it, and advances the position.</summary>
    internal static void Write(byte[] bytes, ref int position, ReadOnlySpan<byte> key, long created, long modified, long version,
        ReadOnlySpan<byte> value, long lease)
    {
        Bytes(bytes, ref position, 1, key);
        Number(bytes, ref position, 2, created);
        Number(bytes, ref position, 3, modified);
        Number(bytes, ref position, 4, version);
        Bytes(bytes, ref position, 5, value);
        Number(bytes, ref position, 6, lease);
    }

    /// <summary>
    /// Decodes a row into slices of its bytes. Throws <see cref="Storage.StorageException"/> if it is not a valid KeyValue.
    /// </summary>
    public static RowParts Decode(ReadOnlySpan<byte> row)
    {
        RowParts parts = default;
        int position = 0;
        while (position < row.Length)
        {
            ulong tag = ReadVarint(row, ref position);
            ulong value = (tag & 7) switch
            {
                0 or 2 => ReadVarint(row, ref position),
                1 => sizeof(ulong),
                _ => sizeof(uint),
            };
            if ((tag & 7) == 0)
            {
                switch (tag >> 3)
                {
                    case 2: parts.Created = (long)value; break;
                    case 3: parts.Modified = (long)value; break;
                    case 4: parts.Version = (long)value; break;
                    case 6: parts.Lease = (long)value; break;
                }

                continue;
            }

            if (value > (ulong)(row.Length - position))
            {
                throw Malformed();
            }

            ReadOnlySpan<byte> bytes = row.Slice(position, (int)value);
            position += (int)value;
            switch (tag)
            {
                case 0x0a: parts.Key = bytes; break;
                case 0x2a: parts.Value = bytes; break;
            }
        }

        return parts;
    }

    private static ulong ReadVarint(ReadOnlySpan<byte> row, ref int position) =>
        Varint.TryRead(row, ref position, out ulong value) ? value : throw Malformed();

    private static Storage.StorageException Malformed() => new("bucket key: a row is not an mvccpb.KeyValue");

    private static int NumberSize(long value) => value == 0 ? 0 : 1 + Varint.SizeOf((ulong)value);

    private static int BytesSize(int length) => length == 0 ? 0 : 1 + Varint.SizeOf((uint)length) + length;

    private static void Number(byte[] bytes, ref int position, int field, long value)
    {
        if (value != 0)
        {
            bytes[position++] = (byte)(field << 3);
            position += Varint.Write(bytes.AsSpan(position), (ulong)value);
        }
    }

    private static void Bytes(byte[] bytes, ref int position, int field, ReadOnlySpan<byte> value)
    {
        if (value.Length > 0)
        {
            bytes[position++] = (byte)((field << 3) | 2);
            position += Varint.Write(bytes.AsSpan(position), (ulong)value.Length);
            value.CopyTo(bytes.AsSpan(position));
            position += value.Length;
        }
    }
}
