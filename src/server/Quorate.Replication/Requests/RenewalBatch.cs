using System.Buffers.Binary;

namespace Quorate.Replication.Requests;

/// <summary>
/// An extension to etcd's peer protocol that renews many leases in one request. The request lists their ids and the response
/// their TTLs, as big-endian 64-bit numbers.
/// </summary>
internal static class RenewalBatch
{
    public const string Path = "/quorate/leases";

    public const int MaxLeases = 4096;

    /// <summary>
    /// Sent instead of a TTL if the lease must be renewed by a request of its own, as when it is unknown, expired or
    /// checkpointed. Its outcome may have to wait for a disk, which must not delay the rest of the batch.
    /// </summary>
    public const long Undecided = 0;

    public static byte[] Encode(ReadOnlySpan<long> numbers)
    {
        var body = new byte[numbers.Length * sizeof(long)];
        for (int index = 0; index < numbers.Length; index++)
        {
            BinaryPrimitives.WriteInt64BigEndian(body.AsSpan(index * sizeof(long)), numbers[index]);
        }

        return body;
    }

    /// <summary>Returns null if the body is malformed.</summary>
    public static long[]? Decode(ReadOnlySpan<byte> body)
    {
        var numbers = new long[body.Length / sizeof(long)];
        for (int index = 0; index < numbers.Length; index++)
        {
            numbers[index] = BinaryPrimitives.ReadInt64BigEndian(body[(index * sizeof(long))..]);
        }

        return body.Length % sizeof(long) == 0 ? numbers : null;
    }
}
