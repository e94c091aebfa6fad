using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace Quorate.Replication.Membership;

/// <summary>Computes the ids of members and clusters (spec 04 §8.1).</summary>
internal static class MemberIds
{
    /// <summary>Returns the id of an initial member of a new cluster.</summary>
    /// <param name="token">The value of --initial-cluster-token.</param>
    public static ulong OfMember(IEnumerable<string> peerUrls, string token) =>
        Hash(string.Concat(peerUrls.Order(StringComparer.Ordinal)) + token);

    /// <summary>Returns the id of a member that is added to a running cluster.</summary>
    public static ulong OfAddedMember(IEnumerable<string> peerUrls, DateTimeOffset now) =>
        OfMember(peerUrls, now.ToUnixTimeSeconds().ToString(System.Globalization.CultureInfo.InvariantCulture));

    public static ulong OfCluster(IEnumerable<ulong> members)
    {
        ulong[] sorted = [.. members.Order()];
        var bytes = new byte[sorted.Length * sizeof(ulong)];
        for (int index = 0; index < sorted.Length; index++)
        {
            BinaryPrimitives.WriteUInt64BigEndian(bytes.AsSpan(index * sizeof(ulong)), sorted[index]);
        }

        return Hash(bytes);
    }

    private static ulong Hash(string text) => Hash(Encoding.UTF8.GetBytes(text));

#pragma warning disable CA5350 // etcd's ids are SHA-1 hashes; they protect nothing secret.
    private static ulong Hash(byte[] bytes) => BinaryPrimitives.ReadUInt64BigEndian(SHA1.HashData(bytes));
#pragma warning restore CA5350
}
