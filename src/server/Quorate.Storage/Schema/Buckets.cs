namespace Quorate.Storage.Schema;

/// <summary>The names of the buckets in etcd's database (spec 05 §5).</summary>
internal static class Buckets
{
    public static readonly byte[] Key = [.. "key"u8];
    public static readonly byte[] Meta = [.. "meta"u8];
    public static readonly byte[] Lease = [.. "lease"u8];
    public static readonly byte[] Alarm = [.. "alarm"u8];
    public static readonly byte[] Auth = [.. "auth"u8];
    public static readonly byte[] AuthUsers = [.. "authUsers"u8];
    public static readonly byte[] AuthRoles = [.. "authRoles"u8];
    public static readonly byte[] Members = [.. "members"u8];
    public static readonly byte[] MembersRemoved = [.. "members_removed"u8];
    public static readonly byte[] Cluster = [.. "cluster"u8];

    /// <summary>All buckets. Each start creates those that do not exist.</summary>
    public static IReadOnlyList<byte[]> All { get; } =
        [Key, Meta, Lease, Alarm, Auth, AuthUsers, AuthRoles, Members, MembersRemoved, Cluster];
}
